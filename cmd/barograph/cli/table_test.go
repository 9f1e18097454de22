package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTextCell(t *testing.T) {
	for _, text := range []string{"", "node", "/api", "_x", "東京", "a,b", `a"b`, "marketing", "a=1"} {
		require.Equal(t, text, textCell(text))
	}

	long := strings.Repeat("1", maxFormula)
	for text, want := range map[string]string{
		"=1+1": `="=1+1"`, "+1": `="+1"`, "-1": `="-1"`, "@SUM(1)": `="@SUM(1)"`, " =1": `=" =1"`, `="a"`: `="=""a"""`,
		"007": `="007"`, "TRUE": `="TRUE"`, "Sept 2": `="Sept 2"`,
		"a;=1\n":     `="a"&CHAR(59)&"=1"&CHAR(10)`,
		long[:121]:   `="` + long[:120] + `"&"1"`,
		long + ";=1": "'" + long + ";'=1",
	} {
		require.Equal(t, want, textCell(text))
	}
}
