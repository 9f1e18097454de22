package redact

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// minSecretBytes is the length below which a known secret would match too much of an ordinary text.
	minSecretBytes = 6
	// minTokenBytes is the length from which a text that is not a word may be a token.
	minTokenBytes = 8
)

var (
	word          = regexp.MustCompile(`^[A-Za-z][a-z]{0,14}$`)
	schemeAndHost = regexp.MustCompile(`^\w+://[^/?#]*`)
	authorization = regexp.MustCompile(`(?:Bearer|Basic) [\w.~+/=-]+`)
)

func looksLikeToken(text string) bool { return len(text) >= minTokenBytes && !word.MatchString(text) }

// hideKnown replaces secrets and the tokens in them, also where they are quoted or percent-encoded.
func hideKnown(text string, secrets []string) string {
	if len(secrets) == 0 {
		return text
	}

	var spellings []string
	for _, secret := range secrets {
		for _, part := range secretParts(secret) {
			quoted := strconv.Quote(part)
			decoded, _ := url.PathUnescape(part) // It is empty after an error.
			spellings = append(spellings, part, quoted[1:len(quoted)-1], url.QueryEscape(part), decoded)
		}
	}

	// The longest must be tried first, since one may begin with another.
	slices.SortFunc(spellings, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var pairs []string
	for _, spelling := range spellings {
		if len(spelling) >= minSecretBytes {
			pairs = append(pairs, spelling, Mark)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// secretParts returns a secret, and those of its parts that a server may quote by themselves.
func secretParts(secret string) []string {
	parts := []string{secret}
	if u, err := url.Parse(secret); err == nil && u.User != nil {
		password, _ := u.User.Password()
		parts = append(parts, password)
	}

	isSeparator := func(r rune) bool { return strings.ContainsRune("/?&=#@", r) }
	for part := range strings.FieldsFuncSeq(schemeAndHost.ReplaceAllString(secret, ""), isSeparator) {
		if looksLikeToken(part) {
			parts = append(parts, part)
		}
	}
	return parts
}

// hideAuthorization hides the credentials of an Authorization header that a server has quoted.
func hideAuthorization(text string) string {
	if !strings.Contains(text, "Bearer ") && !strings.Contains(text, "Basic ") {
		return text
	}
	return authorization.ReplaceAllStringFunc(text, func(header string) string {
		scheme, credentials, _ := strings.Cut(header, " ")
		if !looksLikeToken(credentials) { // As in "Basic authentication is required".
			return header
		}
		return scheme + " " + Mark
	})
}
