package config

import (
	"errors"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/spf13/pflag"

	"postraft/ops/api"
)

// Current tracks the reloadable settings of a running process. It is safe for concurrent use.
type Current struct {
	atStart    *Settings // never modified
	reloadable atomic.Pointer[Reloadable]
}

// NewCurrent begins with the settings that the process has loaded at its start.
func NewCurrent(atStart *Settings) *Current {
	c := &Current{atStart: atStart}
	c.reloadable.Store(atStart.Reloadable())
	return c
}

// Reloadable returns the settings that are in effect. The caller must not modify them.
func (c *Current) Reloadable() *Reloadable {
	return c.reloadable.Load()
}

// Reread returns new settings from the same command line and environment, and from the present content of the configuration files. They
// take effect only with Accept. Like Settings.Load, it returns all errors, joined.
func (c *Current) Reread() (*Settings, error) {
	next := New()
	var errs []error
	c.atStart.Flags.VisitAll(func(flag *pflag.Flag) {
		// Only flags from the command line are marked as changed.
		if flag.Changed {
			errs = append(errs, next.Flags.Set(flag.Name, flag.Value.String()))
		}
	})
	errs = append(errs, next.load(c.atStart.environ)...)
	return next, errors.Join(errs...)
}

// Accept makes the reloadable settings of next the current ones. It returns the names of the other flags whose values have changed since
// the start of the process.
func (c *Current) Accept(next *Settings) (needRestart []string) {
	c.reloadable.Store(next.Reloadable())

	reloadable := reloadableFlags()
	c.atStart.Flags.VisitAll(func(flag *pflag.Flag) {
		changed := next.Flags.Lookup(flag.Name).Value.String() != flag.Value.String()
		if changed && !slices.Contains(reloadable, flag.Name) {
			needRestart = append(needRestart, flag.Name)
		}
	})
	return needRestart
}

// Describe returns the paths of the configuration, and the reloadable settings on which its files have no effect.
func (c *Current) Describe() (api.AgentConfiguration, error) {
	file, err := filepath.Abs(c.atStart.fixed.ConfigFile)
	if err != nil {
		return api.AgentConfiguration{}, err
	}
	dataDir, err := filepath.Abs(c.atStart.Node.DataDir)
	if err != nil {
		return api.AgentConfiguration{}, err
	}

	overridden := []string{}
	variables := settingVariables(c.atStart.environ)
	for _, name := range reloadableFlags() {
		flag := c.atStart.Flags.Lookup(name)
		if isOverridden(flag, variables) {
			overridden = append(overridden, SettingName(name))
		}
	}
	return api.AgentConfiguration{
		File:      file,
		AdoptFile: adoptFileFor(file),
		DataDir:   dataDir,
		Fixed:     overridden, // This field of the API is unrelated to the type Fixed.

		HasDeferLookup:  true,
		StaleRecipients: c.Reloadable().StaleRecipients,
	}, nil
}

// isOverridden reports whether the configuration file has no effect on a flag.
func isOverridden(flag *pflag.Flag, variables map[string]string) bool {
	_, inEnvironment := variables[variableName(flag)]
	return flag.Changed || inEnvironment
}
