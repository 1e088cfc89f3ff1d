package clitest

import (
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

// Fields sorts the names in a JSON object.
func Fields(v map[string]any) string {
	return strings.Join(slices.Sorted(maps.Keys(v)), " ")
}

// Fetch returns the body of a page that must be there.
func Fetch(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	kit.Must(t, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %v %s", url, resp.Status, err, b)
	}
	return string(b)
}

// Has fails the test unless text has all of the words.
func Has(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(text, w) {
			t.Errorf("no %q in\n%s", w, text)
		}
	}
}

// ReadFile returns the content of a file that must exist.
func ReadFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	kit.Must(t, err)
	return content
}

// WriteFile writes a file that only its owner can read.
func WriteFile(t *testing.T, path string, content []byte) {
	t.Helper()
	kit.Must(t, os.WriteFile(path, content, 0o600))
}

// ServerPassword is the password of the SQL and LDAP users in tests. It needs quoting, and must never be shown.
const ServerPassword = servertest.Password
