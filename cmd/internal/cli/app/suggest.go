package app

// This file builds the commands that postraft suggests to its user, such as the undo of a change. People paste those unread, and perhaps
// into another shell. So a suggestion names the agent that the present command has talked to, and quotes its arguments:
//
//	$ POSTRAFT_RUN_DIR=/tmp/trial postraft token create "help desk"
//	To undo: postraft token revoke 'help desk' --run-dir /tmp/trial
//
// Without that flag, the undo would change the cluster of this host's own agent.

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// A Suggestion is a command line for the user to run. The zero value stands for no command, and prints as "".
type Suggestion struct {
	program    string
	command    string
	args       []string
	flags      []string
	agentFlags []string
}

// Suggest returns a command for the same agent as the present one. command is fixed text such as "table drop" or "status --all", and args
// are its positional arguments, which may be any text.
func (a *App) Suggest(command string, args ...string) Suggestion {
	return Suggestion{
		program:    a.programName(),
		command:    command,
		args:       args,
		agentFlags: a.agentFlags(),
	}
}

// UndoByIndex returns the command that reverts the change at a raft index.
func (a *App) UndoByIndex(index uint64) Suggestion {
	return a.Suggest("undo").With("--index", fmt.Sprint(index))
}

// UndoFlags returns the flags that the undo of a change of some tables needs: --force if one of them is imported from a watched file.
func (a *App) UndoFlags(ctx context.Context, tables ...string) []string {
	purposes, err := a.DetailsClient().Purposes(ctx)
	if err != nil {
		return nil // If the undo is refused, its error names the flag.
	}
	for _, purpose := range purposes {
		if purpose.Source == api.FileSource && slices.Contains(tables, purpose.Table) {
			return []string{"--force"}
		}
	}
	return nil
}

// RestoreByVersion returns the command that returns a table to its state at a raft index.
func (a *App) RestoreByVersion(table string, version uint64) Suggestion {
	return a.Suggest("table restore", table).With("--at-version", fmt.Sprint(version))
}

// With returns the command with additional flags. A flag and its value are separate words, as in With("--host", name).
func (s Suggestion) With(words ...string) Suggestion {
	s.flags = slices.Concat(s.flags, words)
	return s
}

// IsZero reports whether there is no command.
func (s Suggestion) IsZero() bool {
	return s.command == ""
}

// String returns the command as one line for a shell.
func (s Suggestion) String() string {
	if s.IsZero() {
		return ""
	}
	words := slices.Concat(s.args, s.flags, s.agentFlags)
	if slices.ContainsFunc(s.args, looksLikeFlag) {
		words = slices.Concat(s.flags, s.agentFlags, []string{"--"}, s.args)
	}
	line := screen.ShellWord(s.program) + " " + s.command
	for _, word := range words {
		line += " " + screen.ShellWord(word)
	}
	return line
}

func looksLikeFlag(arg string) bool {
	return strings.HasPrefix(arg, "-") && arg != StdioName
}

// GivenAgentFlags returns the words that a command needs in order to reach the present agent from the same shell. It returns "" unless
// a flag has selected that agent.
func (a *App) GivenAgentFlags() string {
	if !a.agentGiven {
		return ""
	}
	var words []string
	for _, word := range a.agentFlags() {
		words = append(words, screen.ShellWord(word))
	}
	return strings.Join(words, " ")
}

// agentFlags returns the flags that select the present agent, both with the present environment variables and without them. So a flag
// with its default value is needed too if it has overridden a variable.
func (a *App) agentFlags() []string {
	if a.APIURL != "" {
		flags := []string{"--api", a.APIURL, "--token-file", absolutePath(a.tokenFile)}
		if a.fingerprint != "" || a.Getenv(fingerprintVariable) != "" {
			flags = append(flags, "--api-fingerprint", a.fingerprint)
		}
		return flags
	}

	var flags []string
	if a.RunDir != api.DefaultRunDir || a.Getenv(runDirVariable) != "" {
		flags = append(flags, "--run-dir", absolutePath(a.RunDir))
	}
	if a.Getenv(apiURLVariable) != "" {
		flags = append(flags, "--api", "")
	}
	return flags
}

// absolutePath returns a path that stays valid after the user has changed the directory.
func absolutePath(path string) string {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	return absolute
}

// programName returns the word that starts this program. A person who has not installed it, as in the demo, needs its path. A pipe always
// gets the plain name, which scripts may look for.
func (a *App) programName() string {
	const name = "postraft"
	if !strings.Contains(a.Config.Program, "/") || !screen.IsTerminal(a.Stderr) {
		return name
	}
	if _, err := exec.LookPath(name); err == nil {
		return name
	}
	return absolutePath(a.Config.Program)
}

// SuggestOnRelay is like App.Suggest, for a command that the present token cannot run, so that an operator must run it on a relay.
func SuggestOnRelay(command string, args ...string) Suggestion {
	return Suggestion{program: "postraft", command: command, args: args}
}
