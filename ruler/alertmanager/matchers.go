package alertmanager

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const quotedText = `"(?:[^"\\]|\\.)*"`

var (
	typedMatcher  = regexp.MustCompile(`(?s)^(` + quotedText + `|[^\s"'=!~,{}]+)\s*(=~|!~|!=|=)(\s*)(` + quotedText + `|[^\s",]+)(?:[\s,]+|$)`)
	typedOperator = regexp.MustCompile(`=|!~`)
	typedEscape   = regexp.MustCompile(`\\(?:["\\n]|u[0-9a-fA-F]{4})`)
)

// parseMatchers reads matchers as people type them: separated by commas or spaces, with optional braces and double quotes. It
// compiles nothing.
func parseMatchers(text string) ([]shownMatcher, error) {
	if !utf8.ValidString(text) {
		return nil, invalidf("the matchers are not valid UTF-8")
	}
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "{") && strings.HasSuffix(text, "}") {
		text = strings.TrimSpace(text[1 : len(text)-1])
	}

	var all []shownMatcher
	for text != "" {
		if len(all) == maxMatchers {
			return nil, invalidf("there are more than %d matchers", maxMatchers)
		}
		parts := typedMatcher.FindStringSubmatch(text)
		if parts == nil {
			return nil, invalidf(`%.40s is not a matcher such as job="api" or instance=~"web-.*"`, text)
		}
		name, operator, space, value := parts[1], parts[2], parts[3], parts[4]
		if space != "" && value[0] != '"' && typedOperator.MatchString(value[1:]) { // What follows is the next matcher.
			return nil, invalidf(`%.40s has no value; write "" for an empty one`, name+operator)
		}
		if err := checkBareValue(value); err != nil {
			return nil, invalidf("%.40s: %w", name+operator+value, err)
		}
		all = append(all, shownMatcher{
			Name: unquote(name), Value: unquote(value), IsRegex: strings.HasSuffix(operator, "~"), IsEqual: new(operator[0] == '='),
		})
		text = text[len(parts[0]):]
	}
	return all, nil
}

// checkBareValue refuses a value that begins with what was probably meant as a quote or as part of the operator.
func checkBareValue(value string) error {
	if first, _ := utf8.DecodeRuneInString(value); strings.ContainsRune("'`‘“„=~", first) {
		return fmt.Errorf("put the value in double quotes; it would begin with %c", first)
	}
	return nil
}

// unquote reads the escapes \", \\, \n and \uXXXX. Any other backslash stays, since people type "\bweb\b" and "C:\temp".
func unquote(text string) string {
	if text[0] != '"' {
		return text
	}
	return typedEscape.ReplaceAllStringFunc(text[1:len(text)-1], func(escape string) string {
		r, _, _, err := strconv.UnquoteChar(escape, '"')
		if err != nil { // It is half of a surrogate pair.
			return escape
		}
		return string(r)
	})
}
