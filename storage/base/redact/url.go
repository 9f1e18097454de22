package redact

import (
	"net/url"
	"regexp"
	"strings"
)

// hiddenUser replaces the user and the password of a URL. Unlike Mark, it leaves the URL valid.
const hiddenUser = "xxxxx"

// maxEncodings limits how many layers of percent-encoding are removed in search of a URL.
const maxEncodings = 3

var (
	// credentials matches from the end of a scheme to the @ before the host. The second alternative is for a password with
	// characters that should have been encoded, such as a slash. It applies if what follows the first colon can't be a port.
	credentials = regexp.MustCompile(`://(?:[^/?#\s"]*@|[^/?#\s"@:\[]*:(?:[/?#]|\d*[^\d/?#\s"':,;)])[^@\n]*@(?:[^/?#\s"]*@)?)`)
	// bareCredentials matches user:password@ at the beginning of a target without a scheme.
	bareCredentials = regexp.MustCompile(`^[\w.%-]+:[^/\s"]+@`)
	query           = regexp.MustCompile(`\?[^\s"]+`)
	// encoded matches a run of the characters that encoders leave as they are, and of their escapes.
	encoded = regexp.MustCompile(`(?:[\w.~+!*'()/-]|%[[:xdigit:]]{2})+`)
)

// Credentials hides only the users and passwords of the URLs in a text.
func Credentials(text string) string {
	if !strings.Contains(text, "@") {
		return text
	}
	return credentials.ReplaceAllString(text, "://"+hiddenUser+"@")
}

// Address is like Text for a text that was meant to be one URL or address, and may lack the scheme.
func Address(text string) string {
	if strings.Contains(text, "://") {
		return Text(text)
	}
	return strings.TrimPrefix(Text("://"+text), "://")
}

// hideInURLs hides credentials and the values of parameters that are not public, under at most this many encodings. public may be nil.
func hideInURLs(text string, public func(name string) bool, encodings int) string {
	text = Credentials(text)
	if strings.Contains(text, "@") && !strings.Contains(text, "@sha256:") { // An image such as name:tag@sha256:… has the same form.
		text = bareCredentials.ReplaceAllString(text, hiddenUser+"@")
	}
	if strings.Contains(text, "?") {
		text = query.ReplaceAllStringFunc(text, func(q string) string { return "?" + hideInQuery(q[1:], public) })
	}
	if encodings > 0 && strings.Contains(text, "%") {
		text = encoded.ReplaceAllStringFunc(text, func(run string) string { return hideInEncoded(run, encodings) })
	}
	return text
}

func hideInQuery(query string, public func(name string) bool) string {
	params := strings.Split(query, "&")
	for i, param := range params {
		key, value, _ := strings.Cut(param, "=")
		name, _ := url.QueryUnescape(key) // It is empty after an error, and so not public.
		hasValue := strings.Trim(value, "=") != ""

		switch {
		case strings.ContainsAny(key, `()*\|`):
			// The question mark belongs to a regular expression.
		case !hasValue && looksLikeToken(key):
			params[i] = Mark
		case !hasValue:
		case public != nil && public(name):
			params[i] = key + "=" + hideInURLs(value, nil, 0)
		default:
			params[i] = key + "=" + Mark
		}
	}
	return strings.Join(params, "&")
}

// hideInEncoded redacts a match of encoded. One without secrets keeps its spelling.
func hideInEncoded(run string, encodings int) string {
	decoded, err := url.PathUnescape(run)
	if err != nil || decoded == run {
		return run
	}
	hidden := hideInURLs(decoded, nil, encodings-1)
	if hidden == decoded {
		return run
	}
	return strings.ReplaceAll(url.QueryEscape(hidden), url.QueryEscape(Mark), Mark)
}
