package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/private"
	"postraft/ops/agent/internal/memory"
	"postraft/ops/api"
	"postraft/ops/host/hostmemory"
)

const (
	// DefaultFile and DefaultDataDir are the defaults of --config and --data-dir.
	DefaultFile    = "/etc/postraft/postraft.cf"
	DefaultDataDir = "/var/lib/postraft"

	// EnvPrefix is the prefix of the environment variables that hold settings.
	EnvPrefix = "POSTRAFT_"
)

// Errorf returns an error that the operator corrects in the configuration of the agent or of its host.
func Errorf(format string, args ...any) *api.Error {
	return api.Errorf(api.Config, format, args...)
}

// CommandLineOnly reports whether a flag is accepted only on the command line. In the file or the
// environment, reset and check-config would take effect at every start.
func CommandLineOnly(name string) bool {
	return name == "config" || name == "reset" || name == "check-config"
}

// SettingName returns the name in postraft.cf of a flag.
func SettingName(flag string) string {
	return strings.ReplaceAll(flag, "-", "_")
}

// Load completes the parsed command line with settings from the environment and the configuration
// file, in that order of precedence. It returns all errors, joined.
func (s *Settings) Load(environ []string) error {
	return errors.Join(s.load(environ)...)
}

// load returns the errors of Load. Some may be nil.
func (s *Settings) load(environ []string) []error {
	s.environ = environ
	errs := s.loadFlags(settingVariables(environ))
	errs = append(errs, s.loadAdoptFile()...)

	// The remaining steps need the final values, whatever their origin.
	s.warnOfOddities()
	slices.Sort(s.warnings)
	s.deriveDefaults()
	s.adoptStoredName()
	return append(errs, s.validate()...)
}

// loadFlags gives each flag its value from the environment or the file, unless the command line has set it.
func (s *Settings) loadFlags(variables map[string]string) []error {
	s.fixed.ConfigFile = cmp.Or(s.fixed.ConfigFile, variables[EnvPrefix+"CONFIG"], DefaultFile)
	file, errs := s.readFile(s.fixed.ConfigFile)

	s.Flags.VisitAll(func(flag *pflag.Flag) {
		errs = append(errs, s.loadFlag(flag, variables, file))
		delete(variables, variableName(flag))
	})
	// The remaining variables may be meant for another program, so they are no error.
	for name := range variables {
		s.warn("environment variable %s is not a setting of the agent", name)
	}
	return errs
}

// validate returns the errors that do not belong to the syntax of a single value. Some may be nil.
func (s *Settings) validate() []error {
	var nameErr error
	if s.Node.Name == "" {
		nameErr = Errorf("this host has no name; choose one with --name")
	}
	_, aliasErr := s.reloadable.ProxyAliases()
	return []error{nameErr, aliasErr, s.reloadable.checkTableSettings()}
}

func settingVariables(environ []string) map[string]string {
	variables := map[string]string{}
	for _, entry := range environ {
		name, value, ok := strings.Cut(entry, "=")
		if ok && strings.HasPrefix(name, EnvPrefix) {
			variables[name] = value
		}
	}
	return variables
}

func variableName(flag *pflag.Flag) string {
	return EnvPrefix + strings.ToUpper(SettingName(flag.Name))
}

// loadFlag gives a flag the value with the highest precedence, and records where that came from.
func (s *Settings) loadFlag(flag *pflag.Flag, variables map[string]string, file map[string]fileSetting) error {
	if flag.Changed {
		s.origin[flag.Name] = "command line"
		return nil
	}

	variable := variableName(flag)
	text, inEnvironment := variables[variable]
	if inEnvironment && !CommandLineOnly(flag.Name) {
		s.origin[flag.Name] = "environment " + variable
		if err := flag.Value.Set(text); err != nil {
			return Errorf("environment variable %s=%q: %v", variable, text, err)
		}
		return nil
	}

	setting, inFile := file[flag.Name]
	if !inFile {
		return nil
	}
	s.origin[flag.Name] = fmt.Sprintf("%s:%d", s.fixed.ConfigFile, setting.line)
	return flag.Value.Set(setting.text)
}

// warnOfOddities warns of settings that are valid, but probably not intended.
func (s *Settings) warnOfOddities() {
	if origin, given := s.origin["log-store"]; given {
		s.warn("%s: log_store has no effect, as there is only one kind of log; remove the setting", origin)
	}
	character := private.Hidden(s.fixed.SecretFile)
	if character != "" {
		s.warn("secret file %s: the %s is part of the secret, so only nodes with the same bytes can join; "+
			"copy the file of a member byte for byte", s.fixed.SecretFile, character)
	}
}

// deriveDefaults fills in the values that depend on the host or on other settings.
func (s *Settings) deriveDefaults() {
	s.fixed.MaxMemory = memory.Usable(s.fixed.MaxMemory, hostmemory.Limit("/"))
	if s.Node.MaxTableBytes == 0 {
		s.Flags.Lookup("max-table-bytes").Value.Set(memory.DefaultTableBytes(s.fixed.MaxMemory))
	}
	s.Node.Rejoin = s.fixed.LeaveOnStop || s.Node.RemoveAfter > 0
}

// adoptStoredName takes the node's name from the data directory, unless one is configured. A container
// that is recreated on an existing volume gets a new host name, but must keep the name of its node.
func (s *Settings) adoptStoredName() {
	// If the file is unreadable or damaged, the start of the node reports that.
	id, _ := store.Dir(s.Node.DataDir).ReadValidID()
	if id != "" && s.origin["name"] == "" && !s.fixed.Reset && trust.NameOf(id) != s.Node.Name {
		s.Flags.Lookup("name").Value.Set(trust.NameOf(id))
		s.origin["name"] = "data directory"
	}
}

func (s *Settings) warn(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

// warnOfMistake is warn for a line that probably does not do what its author has meant. The status repeats the warning, because the mistake
// may lose mail, and nobody reads the log after a reload that has succeeded.
func (s *Settings) warnOfMistake(format string, args ...any) {
	s.warn(format, args...)
	s.reloadable.Mistakes = append(s.reloadable.Mistakes, api.Warning{Kind: api.WarnSettings, Text: fmt.Sprintf(format, args...)})
}
