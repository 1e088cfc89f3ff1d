package diff

import (
	"context"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
)

// A migration by hand consists of shell commands, which must name the same Postfix instance and agent as the command that printed them.

// StepsConfig has what the steps need beside the plan.
type StepsConfig struct {
	ConfigDir string      // configuration directory of Postfix; empty means postconf's default
	RunDir    string      // run directory of the agent; empty means the default
	Aliases   []api.Alias // present aliases of the agent

	// Approved returns which tables proxymap(8) would approve for reading and for writing, if main.cf had these
	// parameters (name=value).
	Approved func(ctx context.Context, overrides []string) (read, write func(table string) bool, err error)
}

// Reload returns the command that makes Postfix read its configuration again.
func (c StepsConfig) Reload() string {
	return observe.PostfixCommand("postfix", c.ConfigDir) + " reload"
}

// commands returns edits as shell commands. The result is not nil.
func (c StepsConfig) commands(edits []Edit) []string {
	lines := []string{}
	for _, e := range edits {
		lines = append(lines, observe.PostfixCommand("postconf", c.ConfigDir)+" "+observe.QuoteAll(e.postconf))
	}
	return lines
}

// verifyCommand returns the command that compares pairs of tables, or "" if there are none.
func (c StepsConfig) verifyCommand(pairs []string) string {
	if len(pairs) == 0 {
		return ""
	}
	words := []string{"postraft", "adopt", "--verify"}
	if c.RunDir != "" {
		words = append(words, "--run-dir", c.RunDir)
	}
	if c.ConfigDir != "" {
		words = append(words, "--config-dir", c.ConfigDir)
	}
	return observe.QuoteAll(append(words, pairs...))
}

// appendCommand returns the shell command that adds lines to a file.
func appendCommand(path string, lines ...string) string {
	return "printf '%s\\n' " + observe.QuoteAll(lines) + " >>" + tablefile.ShellQuote(path)
}
