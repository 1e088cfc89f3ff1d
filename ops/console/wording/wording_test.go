package wording

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/api"
)

var shellAdvice = regexp.MustCompile(`--[a-z]|\bpostraft[ .-][a-z]|systemctl`)

// TestMessages_NoShellAdvice ensures that the console shows the facts of an error or warning, but never the advice for operators.
func TestMessages_NoShellAdvice(t *testing.T) {
	// The loops run past the last constant, so they also cover those that are added later.
	for reason := range api.Reason(100) {
		err := api.ForOperator(api.Errorf(api.Refused, "the facts").Because(reason))
		if got := Error(err, true); !strings.HasPrefix(got, "The facts.") || shellAdvice.MatchString(got) {
			t.Errorf("reason %d: %s", reason, got)
		}
	}
	for kind := range api.WarningKind(100) {
		warning := api.Warning{Kind: kind, Text: "the facts", Cause: "run: postraft status", Voters: 4}
		if kind == api.WarnCluster || kind == api.WarnFault || kind == api.WarnFrontEnd {
			warning.Text = "start it once with: postraft agent --reset"
		}
		if got := Warning(warning); shellAdvice.MatchString(got) {
			t.Errorf("kind %d: %s", kind, got)
		}
	}

	errs := []error{
		fmt.Errorf("%w: raise --max-table-bytes", dict.ErrFull),
		api.Errorf(api.Config, "several instances").Advise("set postfix_config in postraft.cf"),
	}
	for _, text := range []string{"name:value\n", "name: value\n", "alone\n", "/^a/ x\n/^a/ y\n"} {
		_, _, err := pattern.Load(strings.NewReader(text), dict.TypeHash, dict.SourceOptions{})
		if err == nil {
			t.Fatalf("%q is accepted", text)
		}
		errs = append(errs, api.InvalidText(err))
	}
	for _, err := range errs {
		if got := Error(err, true); shellAdvice.MatchString(got) {
			t.Errorf("%v: %s", err, got)
		}
	}
}

// TestExplain ensures that each kind of problem has words of its own, and that the relays are not part of the text.
func TestExplain(t *testing.T) {
	titles := map[string]bool{Explain(api.Problem{Kind: "from a later release"}).Title: true}
	for _, kind := range api.ProblemKinds() {
		problem := api.Problem{Kind: kind, Message: "it fails (on mx1, mx2)", ShortMessage: "it fails", Hint: "fix it"}
		words := Explain(problem.OnNodes("mx2", "mx1"))
		if titles[words.Title] || words.Advice == "" || words.Cause+words.Details != "it fails." {
			t.Errorf("%s: %+v", kind, words)
		}
		titles[words.Title] = true
	}
}
