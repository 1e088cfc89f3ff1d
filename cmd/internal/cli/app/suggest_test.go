package app

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// TestSuggest_SameAgent ensures that a suggestion selects the same agent with and without the variables, and from any directory.
func TestSuggest_SameAgent(t *testing.T) {
	t.Chdir("/")
	const remote = "POSTRAFT_API_URL=https://mx1 POSTRAFT_TOKEN_FILE=token POSTRAFT_API_FINGERPRINT=ab"
	for _, test := range []struct{ environ, flags, want string }{
		{flags: "--json --timeout 1s", want: ""},
		{flags: "--run-dir trial", want: " --run-dir /trial"},
		{environ: "POSTRAFT_RUN_DIR=/it's", want: ` --run-dir '/it'\''s'`},
		{environ: "POSTRAFT_RUN_DIR=/trial", flags: "--run-dir /run/postraft", want: " --run-dir /run/postraft"},
		{flags: "--api https://[::1]:7953 --token-file token --run-dir /trial", want: " --api 'https://[::1]:7953' --token-file /token"},
		{environ: remote, want: " --api https://mx1 --token-file /token --api-fingerprint ab"},
		{environ: remote, flags: "--api-fingerprint=", want: " --api https://mx1 --token-file /token --api-fingerprint ''"},
		{environ: remote, flags: "--api=", want: " --api ''"},
	} {
		a := New(Config{Environ: strings.Fields(test.environ)})
		flags := pflag.NewFlagSet("postraft", pflag.ContinueOnError)
		a.AddGlobalFlags(flags)
		if err := flags.Parse(strings.Fields(test.flags)); err != nil {
			t.Fatal(err)
		}
		if got := a.UndoByIndex(7).String(); got != "postraft undo --index 7"+test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

// TestSuggest_Arguments ensures that neither the terminal, the shell nor the parser of flags changes an argument.
func TestSuggest_Arguments(t *testing.T) {
	a := New(Config{})
	a.RunDir = "/trial"
	for key, want := range map[string]string{
		"a@example.com": `t a@example.com --no-fold --run-dir /trial`,
		"$HOME; ü":      `t '$HOME; ü' --no-fold --run-dir /trial`,
		"a\t'\\":        `t $'a\011\047\134' --no-fold --run-dir /trial`,
		"\u202e":        `t $'\342\200\256' --no-fold --run-dir /trial`,
		"m\xfcll":       `t $'m\374ll' --no-fold --run-dir /trial`,
		"-request":      `--no-fold --run-dir /trial -- t -request`,
	} {
		if got := a.Suggest("undo", "t", key).With("--no-fold").String(); got != "postraft undo "+want {
			t.Errorf("%q: got %s", key, got)
		}
	}
}
