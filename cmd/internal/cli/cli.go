// Package cli implements the commands of postraft.
//
// Each command is a struct that holds its flags, with a constructor that describes it to cobra and
// a run method. Results go to standard output, as text or with --json as one JSON document; both
// are stable interfaces for scripts. Warnings and errors go to standard error, one line each.
//
// A terminal gets forms that are easier to read, from a few helpers that all commands share: tables (grid.go), questions (question.go),
// confirmations (confirmation.go), times (formatWhen) and errors (failure.go).
package cli

import (
	"cmp"
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/ops/client"
)

// Config is the environment in which a command runs.
type Config struct {
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Environ []string // as from os.Environ

	Version string
	Commit  string

	// WatchPoll overrides the intervals of periodic checks. Only tests set it.
	WatchPoll time.Duration

	// RestartWait overrides how long a command waits for a local agent that is being restarted. Only tests set it.
	RestartWait time.Duration
}

// Run runs one command line and returns its exit code. When ctx ends, long-running commands shut
// down gracefully and the others stop waiting.
func Run(ctx context.Context, args []string, config Config) int {
	root := NewRootCommand(config)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return ExitOK
	}
	message, code := describeError(cmd, err)
	switch {
	case isSilent(err):
	case isTerminal(config.Stderr) && !isSwitchedOn(cmd, "json"):
		sentence, hint := explainError(cmd, err)
		printSentence(config.Stderr, sentence, hint)
	default:
		printMessage(config.Stderr, agent.ErrorPrefix(config.Stderr, config.Environ)+message)
	}
	return code
}

// An app is the state that all commands share during one call of Run.
type app struct {
	config Config
	stdin  io.Reader // config.Stdin, until a signal arrives
	stdout *stickyWriter

	// These are the global flags.
	runDir       string
	apiURL       string
	tokenFile    string
	fingerprint  string
	timeout      time.Duration
	timeoutGiven bool
	json         bool

	// These are flags that several commands have.
	local     bool
	waitAll   bool
	isVerbose bool

	token string // the content of tokenFile

	write  writeState // of the command's change; see printConfirmation
	review api.Review // of the command's change; see reviewed

	// agentWarning limits the agent's warnings to those of one reply, although a command may send many requests.
	agentWarning sync.Once
}

// getenv returns the value of an environment variable, or "" if it is not set.
func (a *app) getenv(name string) string {
	for _, entry := range a.config.Environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

// client returns a new client for the agent that the global flags select.
func (a *app) client() *client.Client {
	var agent *client.Client
	if a.apiURL != "" {
		agent = client.NewRemote(a.apiURL, a.token, a.fingerprint, a.timeout)
	} else {
		agent = client.New(filepath.Join(a.runDir, api.AdminSocket), a.timeout)
		agent.RestartWait = a.config.RestartWait
	}
	agent.Local = a.local
	agent.SudoUser = cmp.Or(a.getenv("SUDO_USER"), a.getenv("DOAS_USER"))
	agent.Warn = func(text string) {
		a.agentWarning.Do(func() {
			for warning := range strings.SplitSeq(text, api.WarningSeparator) {
				a.warnf("%s", warning)
			}
		})
	}
	return agent
}

// detailsClient returns a client for the details of a confirmation or a hint. Those need no leader, and add no warning.
func (a *app) detailsClient() *client.Client {
	agent := a.client()
	agent.Local = true
	agent.Warn = nil
	return agent
}

// bulkClient returns a client for a request that transfers about size bytes.
func (a *app) bulkClient(size int64) *client.Client {
	return a.client().WithTimeout(a.bulkTimeout(size))
}

// bulkTimeout adds one second per MiB to the default timeout. An explicit --timeout is not extended.
func (a *app) bulkTimeout(size int64) time.Duration {
	if a.timeoutGiven {
		return a.timeout
	}
	return a.timeout + time.Duration(size>>20)*time.Second
}
