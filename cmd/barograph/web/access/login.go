package access

import (
	"html/template"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/cmd/barograph/web/page"
)

// ServeLogin makes a browser ask for a password even if there is an anonymous user, and then leads to the page that the parameter
// next names. Its path is at the top level, because browsers send a password unasked only to paths below the directory that has
// asked for it.
func (g *Guard) ServeLogin(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	next := page.OwnLink(r.URL.Query().Get("next"))

	switch refused := g.signIn(r); {
	case refused == nil:
		w.Header().Set("Location", next) // http.Redirect would make it absolute, and lose the prefix.
		w.WriteHeader(http.StatusSeeOther)
	case strings.Contains(r.Header.Get("Accept"), "text/html"):
		g.metrics.refused[refused.reason].Inc()
		refused.writePage(w, next)
	default:
		g.refuse(w, r, plain, refused)
	}
}

// signIn refuses a request that does not have the credentials of a user, if there are users.
func (g *Guard) signIn(r *http.Request) *refusal {
	users := g.users.Load()
	if users == nil {
		return nil
	}
	a, refused := g.authenticate(users, r)
	if refused == nil && (a == nil || a == users.anonymous) {
		return refuse(noCredentials, "authentication is required")
	}
	return refused
}

// failedLogin is what a browser shows when its user cancels the prompt for a password, or has credentials that are refused.
var failedLogin = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Not signed in · Barograph</title>
<link rel="icon" href="page/icon.svg" type="image/svg+xml">
<link rel="stylesheet" href="page/index.css">
<main>
  <section class="card emptystate">
    <h1>You are not signed in.</h1>
    <p role="alert">The sign-in has failed: {{.Reason}}.</p>
    <div class="row">
      <a class="button" href="login?next={{.Next}}">Try again</a>
      <a class="button" href="{{.Next}}">Continue without signing in</a>
    </div>
  </section>
</main>
</html>
`))

// writePage responds with failedLogin. next is the link from which the sign-in began.
func (f *refusal) writePage(w http.ResponseWriter, next string) {
	status := f.challenge(w.Header())
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_ = failedLogin.Execute(w, struct{ Reason, Next string }{f.text, next}) // An error means that the client has closed the connection.
}
