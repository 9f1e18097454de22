package ruler

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/scope"
)

// Route is one URL, as a pattern of http.ServeMux.
type Route struct {
	Pattern string
	Handler http.Handler
}

// changeTimeout is how long a change may take to be committed.
const changeTimeout = 15 * time.Second

// Routes returns the rule API: the URLs under /config/v1/rules, as in Mimir. Groups are YAML. Changes are rejected if they
// come from a page of another site. A request addresses the groups of its user, unless the parameter owner names others.
// The caller must limit the bodies of requests.
func (r *Ruler) Routes() []Route {
	sites := http.NewCrossOriginProtection()
	change := func(do func(ctx context.Context, owner string, req *http.Request) error) http.Handler {
		return sites.Handler(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			ctx, cancel := context.WithTimeout(req.Context(), changeTimeout)
			defer cancel()
			owner, err := ownerOf(req)
			if err == nil {
				err = do(ctx, owner, req)
			}
			if err != nil {
				refuse(w, req, err)
				return
			}

			// Unlike the other endpoints, this one sends the fields of an error even if they are empty.
			accepted := envelope.Sorted(envelope.Success(nil))
			accepted["errorType"], accepted["error"] = "", ""
			envelope.Write(w, http.StatusAccepted, accepted)
		}))
	}
	remove := change(func(ctx context.Context, owner string, req *http.Request) error {
		return r.RemoveGroup(ctx, rules.Key{Owner: owner, Namespace: req.PathValue("namespace"), Name: req.PathValue("group")})
	})
	return []Route{
		{"GET /config/v1/rules", http.HandlerFunc(r.serveGroups)},
		{"GET /config/v1/rules/{namespace}", http.HandlerFunc(r.serveGroups)},
		{"GET /config/v1/rules/{namespace}/{group}", http.HandlerFunc(r.serveGroups)},
		{"POST /config/v1/rules/{namespace}", change(r.takeGroup)},
		{"DELETE /config/v1/rules/{namespace}", remove},
		{"DELETE /config/v1/rules/{namespace}/{group}", remove},
	}
}

func (r *Ruler) takeGroup(ctx context.Context, owner string, req *http.Request) error {
	text, err := io.ReadAll(req.Body)
	if err != nil {
		return &InvalidError{fmt.Errorf("read the group: %w", err)}
	}
	mode, given, err := modeOf(req.URL.Query())
	switch {
	case err != nil:
		return &InvalidError{err}
	case given:
		err = r.SetGroupMode(ctx, owner, req.PathValue("namespace"), text, mode)
	default:
		err = r.SetGroup(ctx, owner, req.PathValue("namespace"), text)
	}
	var invalid *InvalidError
	if errors.As(err, &invalid) && len(text) > 0 && !bytes.ContainsAny(text, "\r\n") && strings.HasPrefix(req.Header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		return &InvalidError{fmt.Errorf("%w (the text has no line ends: curl -d removes them, --data-binary does not)", invalid.Err)}
	}
	return err
}

const (
	// globalParameter and partialParameter set the mode of an uploaded group. Lists of groups have fields of the same names.
	globalParameter, partialParameter = "global", "partial_response"
	// GlobalHeader is set in the lists of groups. Without it, the command of release 0.8.0 loads no global groups.
	GlobalHeader = "X-Barograph-Global-Rules"
)

// modeOf returns the mode that the parameters of a request set, if they set one.
func modeOf(query url.Values) (_ rules.Mode, given bool, err error) {
	set := map[string]bool{}
	for _, name := range []string{globalParameter, partialParameter} {
		if !query.Has(name) {
			continue
		}
		if set[name], err = strconv.ParseBool(query.Get(name)); err != nil {
			return "", false, fmt.Errorf("the parameter %s must be true or false", name)
		}
	}
	if query.Has(partialParameter) && !query.Has(globalParameter) || set[partialParameter] && !set[globalParameter] {
		return "", false, fmt.Errorf("the parameter %s requires %s=true", partialParameter, globalParameter)
	}
	return rules.ModeOf(set[globalParameter], set[partialParameter]), query.Has(globalParameter), nil
}

// refuse answers with an error.
func refuse(w http.ResponseWriter, req *http.Request, err error) {
	status := http.StatusServiceUnavailable
	var (
		invalid *InvalidError
		busy    *TemporaryError
	)
	switch {
	case errors.As(err, &invalid):
		status = http.StatusBadRequest
	case errors.Is(err, errOtherOwner), errors.Is(err, errNotAdmin):
		status = http.StatusForbidden
	case errors.Is(err, ErrNotFound):
		status = http.StatusNotFound
	case errors.Is(err, ErrFromFile):
		status = http.StatusConflict
	case errors.As(err, &busy): // Nothing was proposed.
	case scope.Of(req.Context()) != nil: // The cause may name nodes.
		err = errUnconfirmed
	default:
		err = fmt.Errorf("%w: %w", errUnconfirmed, err)
	}
	http.Error(w, err.Error(), status)
}

const (
	// ownerParameter selects the groups of another owner than the caller.
	ownerParameter = "owner"
	// allOwners is the value of ownerParameter that lists the groups of all owners.
	allOwners = "*"
)

var (
	errUnconfirmed = errors.New("the change is not confirmed, but may still take effect")
	errOtherOwner  = errors.New("a user with a scope may only address its own rule groups")
	errNotAdmin    = errors.New("changing the rule groups of another owner requires the role admin")
)

// ownerOf returns the owner whose groups a request addresses. Its errors do not depend on which owners exist.
func ownerOf(req *http.Request) (string, error) {
	query, err := url.ParseQuery(req.URL.RawQuery)
	if err != nil { // Dropping a malformed owner would address other groups.
		return "", &InvalidError{fmt.Errorf("parse the query string: %w", err)}
	}
	user, named := scope.UserOf(req.Context()), query.Get(ownerParameter)
	reads := req.Method == http.MethodGet || req.Method == http.MethodHead
	switch own := user.Owner(); {
	case named == "" || named == own, named == allOwners && own != "" && reads:
		return own, nil
	case slices.Contains(user.Owners(), named):
		return named, nil
	case own != "":
		return "", errOtherOwner
	case !reads && user != nil && !user.Admin:
		return "", errNotAdmin
	case named == allOwners && (!reads || req.PathValue("group") != ""):
		return "", &InvalidError{fmt.Errorf("%s=%s is only valid for listing groups", ownerParameter, allOwners)}
	}
	return named, nil
}

// serveGroups answers with all groups of an owner, those of a namespace, or a single one.
func (r *Ruler) serveGroups(w http.ResponseWriter, req *http.Request) {
	owner, err := ownerOf(req)
	if err != nil {
		refuse(w, req, err)
		return
	}
	w.Header().Set(GlobalHeader, "true")
	view, _ := r.opts.Ledger.View()
	groups, namespace, name := view.Groups, req.PathValue("namespace"), req.PathValue("group")
	owners := scope.UserOf(req.Context()).Owners()
	several := len(owners) > 1 && !slices.Contains(owners, owner)
	if several {
		groups = ownedBy(view, owners)
	} else if owner != allOwners {
		groups = view.Owned(owner)
	}
	groups = slices.DeleteFunc(managed(groups, namespace), func(g *ledger.Group) bool { return name != "" && g.Key.Name != name })
	if namespace != "" && len(groups) == 0 {
		refuse(w, req, ErrNotFound)
		return
	}
	if name != "" && len(groups) > 1 {
		refuse(w, req, &InvalidError{fmt.Errorf("several of the tenants have this group; choose one with the parameter %s", ownerParameter)})
		return
	}
	release, err := r.reserveLargest(req.Context(), groups)
	defer release()
	if err != nil {
		refuse(w, req, err)
		return
	}
	w.Header().Set("Content-Type", "application/yaml")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if name != "" {
		err = sendGroup(w, groups[0])
	} else {
		err = sendList(w, groups, owner == allOwners || several)
	}
	if err != nil {
		// The client must not take a part of the list for all of it, even if a proxy hides that the connection was cut.
		_, _ = w.Write([]byte{0}) // No YAML has this byte.
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
}
