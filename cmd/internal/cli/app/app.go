// Package app has what all commands share: the global flags, the client of the agent, the checks of arguments, and the reports of a change.
//
// Each command embeds the one *App of its process, and passes its run method through App.RunE.
package app

import (
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// Config is the environment in which a command runs.
type Config struct {
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Environ []string // as from os.Environ
	Program string   // the name or path by which the program was started; may be empty

	Version string
	Commit  string

	// WatchPoll overrides the intervals of periodic checks. Only tests set it.
	WatchPoll time.Duration

	// RestartWait overrides how long a command waits for a local agent that is being restarted. Only tests set it.
	RestartWait time.Duration
}

// An App is the state that all commands share during one run of the program.
type App struct {
	*screen.Screen

	// Config is as the caller has given it. Commands read and write through the Screen, and not through its streams.
	Config Config

	// These are the global flags.
	RunDir       string
	APIURL       string
	tokenFile    string
	fingerprint  string
	Timeout      time.Duration
	timeoutGiven bool
	agentGiven   bool // a flag has selected the agent, and not just the environment

	// These are flags that several commands have.
	Local   bool
	waitAll bool

	flags *pflag.FlagSet // of the running command
	token string         // the content of tokenFile

	write  cmderr.WriteState // of the command's change; see PrintConfirmation
	Review api.Review        // of the command's change; see Reviewed

	// agentWarning limits the agent's warnings to those of one reply, although a command may send many requests.
	agentWarning sync.Once
}

// New returns the state for one command line. The fields for flags are not valid until cobra has parsed that line.
func New(config Config) *App {
	return &App{
		Screen: screen.New(config.Stdin, config.Stdout, config.Stderr),
		Config: config,
		RunDir: api.DefaultRunDir,
	}
}

// Getenv returns the value of an environment variable, or "" if it is not set.
func (a *App) Getenv(name string) string {
	for _, entry := range a.Config.Environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}
