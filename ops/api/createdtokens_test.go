package api_test

import (
	"slices"
	"testing"

	"postraft/ops/api"
)

// TestTokensCreatedBy ensures that the tokens of a created token count too, and that a cycle of creators ends.
func TestTokensCreatedBy(t *testing.T) {
	tokens := []api.Token{
		{Name: "cron", By: "deputy"},
		{Name: "deputy", By: "maria"},
		{Name: "desk", By: "paul"},
		{Name: "maria", By: "deputy"},
		{Name: "paul"},
		{Name: "script", By: "maria"},
	}
	var got []string
	for _, token := range api.TokensCreatedBy("maria", tokens) {
		got = append(got, token.Name)
	}
	if want := []string{"deputy", "script", "cron"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
