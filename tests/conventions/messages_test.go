package conventions

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestQuotedMessagesExist checks each line of the "text message" code blocks in the
// documentation against the string literals of the server and its subcommands.
func TestQuotedMessagesExist(t *testing.T) {
	literals := productStrings(t)
	checked := 0
	for name, text := range pages(t) {
		for _, block := range fence.FindAllStringSubmatch(text, -1) {
			if block[1] != "text message" {
				continue
			}
			for quote := range strings.Lines(block[2]) {
				checked++
				if !slices.ContainsFunc(literals, func(s string) bool { return matchesQuote(s, quote) }) {
					t.Errorf("%s quotes a message that is not in the source: %s", name, quote)
				}
			}
		}
	}
	if checked == 0 {
		t.Fatal("the documentation quotes no messages")
	}
}

func TestMatchesQuote(t *testing.T) {
	const message = "network: port %d is in use: stop it"
	for quote, want := range map[string]bool{
		"port ... is in use": true,
		"... stop it\n":      true,
		"port ... is taken":  false,
		"is in use ... port": false,
	} {
		if got := matchesQuote(message, quote); got != want {
			t.Errorf("matchesQuote(%q, %q) = %v, want %v", message, quote, got, want)
		}
	}
}

// matchesQuote reports whether message contains quote, in which "..." matches any text.
func matchesQuote(message, quote string) bool {
	for part := range strings.SplitSeq(quote, "...") {
		var found bool
		if _, message, found = strings.Cut(message, strings.TrimSpace(part)); !found {
			return false
		}
	}
	return true
}

// productStrings returns all string literals outside of tests and test helpers.
func productStrings(t *testing.T) (literals []string) {
	t.Helper()
	for _, f := range sources(t, func(f file) bool { return !f.test && !under(f.dir, "tests", "internal/test") }) {
		for n := range ast.Preorder(f.ast) {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				if text, err := strconv.Unquote(lit.Value); err == nil {
					literals = append(literals, text)
				}
			}
		}
	}
	return literals
}
