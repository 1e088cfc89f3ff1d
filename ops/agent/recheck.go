package agent

import (
	"context"

	"github.com/spf13/pflag"
)

// mirroredTables returns the raft table of each mirror, by the name that main.cf has for the mirror.
func (s *Settings) mirroredTables() map[string]string {
	tables := map[string]string{}
	for _, m := range s.mirrors {
		tables[m.target.Type+":"+m.target.Map] = m.table
	}
	return tables
}

// mirroredTables returns those of the current settings.
func (a *agent) mirroredTables() map[string]string {
	return a.currentSettings().mirroredTables()
}

// fileChecker returns a function that reports the errors with which the agent would fail to start, with the same command
// line and environment and the current files. The function does not touch s, so any goroutine may call it.
func (s *Settings) fileChecker() func() []error {
	environ := s.environ
	commandLine := map[string]string{}
	s.Flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed {
			commandLine[flag.Name] = flag.Value.String()
		}
	})

	return func() []error {
		c := &checker{settings: NewSettings()}
		for name, value := range commandLine {
			c.add(c.settings.Flags.Set(name, value))
		}
		err := c.settings.Load(environ)
		joined, isJoined := err.(interface{ Unwrap() []error })
		if isJoined {
			return append(c.Errors, joined.Unwrap()...)
		}
		c.add(err)
		c.Errors = append(c.Errors, restartErrors(context.Background(), c.settings)...) // Each of its waits has a time limit.
		for _, err := range c.settings.checkSources() {
			c.add(err)
		}
		return c.Errors
	}
}
