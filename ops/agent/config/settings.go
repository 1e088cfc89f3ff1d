// Package config defines the settings of the agent, as postraft.cf(5) describes them. Each setting is a flag, which can also be set in the
// environment or in the configuration file: --log-level, POSTRAFT_LOG_LEVEL and log_level are the same setting.
//
// To add a setting, give it a field and a flag in one of two files, and describe it in ops/docs/settings.md:
//
//	fixed.go        if a change needs a restart of the agent
//	reloadable.go   if a reload puts a change into effect
//
// The features do not import this package. Each declares the settings that it needs, and the agent passes them in.
package config

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"postraft/cluster"
)

// Settings are the result of one reading of the command line, the environment and the configuration files. Parse the command line with
// Flags, and then call Load.
type Settings struct {
	Flags       *pflag.FlagSet
	Node        cluster.Config // only the fields that have a setting
	CheckConfig bool

	fixed      Fixed // except for Node, which the method Fixed adds
	reloadable Reloadable

	environ  []string          // the environment that Load was given
	origin   map[string]string // where each flag was set; defaults have no element
	warnings []string
}

// New returns settings with their default values.
func New() *Settings {
	s := &Settings{
		Flags:  pflag.NewFlagSet("agent", pflag.ContinueOnError),
		origin: map[string]string{},
	}
	s.addFixedFlags()
	s.reloadable.addFlags(s.Flags)
	return s
}

// Fixed returns a copy of the settings that need a restart of the agent.
func (s *Settings) Fixed() *Fixed {
	fixed := s.fixed
	fixed.Node = s.Node
	return &fixed
}

// Reloadable returns the settings that a reload can change. The caller must not modify them.
func (s *Settings) Reloadable() *Reloadable {
	return &s.reloadable
}

// Environ returns the environment that Load was given.
func (s *Settings) Environ() []string {
	return s.environ
}

// Warnings describes the settings that are valid, but probably not intended.
func (s *Settings) Warnings() []string {
	return slices.Clone(s.warnings)
}

// LogWarnings logs each of the Warnings.
func (s *Settings) LogWarnings(log *slog.Logger) {
	for _, warning := range s.warnings {
		log.Warn("configuration", "warning", warning)
	}
}

// Lines returns each setting as a line of the configuration file, and where it was set. Obsolete settings are listed only if they are set.
func (s *Settings) Lines() [][2]string {
	var lines [][2]string
	s.Flags.VisitAll(func(flag *pflag.Flag) {
		origin, isSet := s.origin[flag.Name]
		if CommandLineOnly(flag.Name) || flag.Hidden && !isSet {
			return
		}
		if !isSet {
			origin = "default"
		}
		oneLine := strings.Join(strings.Fields(flag.Value.String()), " ")
		lines = append(lines, [2]string{SettingName(flag.Name) + " = " + oneLine, origin})
	})
	return lines
}
