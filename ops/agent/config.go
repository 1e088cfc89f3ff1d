package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/private"
	"postraft/ops/api"
	"postraft/ops/internal/hostmemory"
)

const (
	defaultConfigFile = "/etc/postraft/postraft.cf"
	defaultDataDir    = "/var/lib/postraft"

	// EnvPrefix is the prefix of the environment variables that hold settings.
	EnvPrefix = "POSTRAFT_"
)

func configError(format string, args ...any) *api.Error {
	return api.Errorf(api.Config, format, args...)
}

// CommandLineOnly reports whether a flag is accepted only on the command line. In the file or the
// environment, reset and check-config would take effect at every start.
func CommandLineOnly(name string) bool {
	return name == "config" || name == "reset" || name == "check-config"
}

// settingName returns the name in postraft.cf of a flag.
func settingName(flag string) string {
	return strings.ReplaceAll(flag, "-", "_")
}

// Load completes the parsed command line with settings from the environment and the configuration
// file, in that order of precedence. It returns all errors, joined.
func (s *Settings) Load(environ []string) error {
	s.environ = environ
	errs := s.loadFlags(settingVariables(environ))
	errs = append(errs, s.loadAdoptFile()...)

	// The remaining steps need the final values, whatever their origin.
	s.warnOfOddities()
	slices.Sort(s.warnings)
	s.deriveDefaults()
	s.adoptStoredName()
	return errors.Join(append(errs, s.validate()...)...)
}

// loadFlags gives each flag its value from the environment or the file, unless the command line has set it.
func (s *Settings) loadFlags(variables map[string]string) []error {
	s.config = cmp.Or(s.config, variables[EnvPrefix+"CONFIG"], defaultConfigFile)
	file, errs := s.readFile(s.config)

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
		nameErr = configError("this host has no name; choose one with --name")
	}
	_, aliasErr := s.proxyAliases()
	return []error{nameErr, aliasErr, s.checkTableSettings()}
}

// settingVariables returns the environment variables that start with EnvPrefix.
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
	return EnvPrefix + strings.ToUpper(settingName(flag.Name))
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
			return configError("environment variable %s=%q: %v", variable, text, err)
		}
		return nil
	}

	setting, inFile := file[flag.Name]
	if !inFile {
		return nil
	}
	s.origin[flag.Name] = fmt.Sprintf("%s:%d", s.config, setting.line)
	return flag.Value.Set(setting.text)
}

// warnOfOddities warns of settings that are valid, but probably not intended.
func (s *Settings) warnOfOddities() {
	if origin, given := s.origin["log-store"]; given {
		s.warn("%s: log_store has no effect, as there is only one kind of log; remove the setting", origin)
	}
	character := private.Hidden(s.secretFile)
	if character != "" {
		s.warn("secret file %s: the %s is part of the secret, so only nodes with the same bytes can join; "+
			"copy the file of a member byte for byte", s.secretFile, character)
	}
}

// deriveDefaults fills in the values that depend on the host or on other settings.
func (s *Settings) deriveDefaults() {
	s.maxMemory = usableMemory(s.maxMemory, hostmemory.Limit("/"))
	if s.Node.MaxTableBytes == 0 {
		s.Flags.Lookup("max-table-bytes").Value.Set(defaultTableBytes(s.maxMemory))
	}
	s.Node.Rejoin = s.leaveOnStop || s.Node.RemoveAfter > 0
}

// adoptStoredName takes the node's name from the data directory, unless one is configured. A container
// that is recreated on an existing volume gets a new host name, but must keep the name of its node.
func (s *Settings) adoptStoredName() {
	// If the file is unreadable or damaged, the start of the node reports that.
	id, _ := store.Dir(s.Node.DataDir).ReadValidID()
	if id != "" && s.origin["name"] == "" && !s.reset && trust.NameOf(id) != s.Node.Name {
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
	s.mistakes = append(s.mistakes, api.Warning{Kind: api.WarnSettings, Text: fmt.Sprintf(format, args...)})
}

func (s *Settings) logWarnings(log *slog.Logger) {
	for _, warning := range s.warnings {
		log.Warn("configuration", "warning", warning)
	}
}

// A fileSetting is a setting in the configuration file.
type fileSetting struct {
	flag string // the name of its flag
	text string
	line int
}

// readFile parses a configuration file, which has the syntax of main.cf. It returns the valid
// settings by the name of their flag. The default file need not exist.
func (s *Settings) readFile(path string) (map[string]fileSetting, []error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) && path == defaultConfigFile {
		return nil, nil
	}
	if err != nil {
		return nil, []error{configError("read configuration: %v", err)}
	}
	defer file.Close()

	settings := map[string]fileSetting{}
	var errs []error
	// Every value is validated on scratch flags, even if something else overrides it.
	scratch := NewSettings().Flags
	for line, err := range dict.LogicalLines(dict.Clean(file)) {
		if err != nil {
			return settings, append(errs, configError("%s: %v", path, err))
		}
		where := fmt.Sprintf("%s line %d", path, line.Line)
		if doubt := dict.SettingDoubt(line); doubt != "" {
			errs = append(errs, configError("%s: %s", where, doubt))
			continue
		}
		if line.Comment {
			continue
		}
		setting, err := s.parseLine(line, where, scratch)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if earlier, repeated := settings[setting.flag]; repeated {
			s.warnOfMistake("%s: %s overrides line %d, which has no effect; merge the two lines, or remove one",
				where, settingName(setting.flag), earlier.line)
		}
		settings[setting.flag] = setting
	}
	return settings, errs
}

// parseLine parses "name = value", and validates the value by setting it in scratch.
func (s *Settings) parseLine(line dict.LogicalLine, where string, scratch *pflag.FlagSet) (fileSetting, error) {
	name, text, ok := strings.Cut(string(line.Text), "=")
	name = strings.TrimSpace(name)
	text = strings.TrimSpace(text)
	if !ok || line.Orphan || name == "" {
		return fileSetting{}, configError("%s: expected NAME = VALUE", where)
	}
	flag := scratch.Lookup(strings.ReplaceAll(name, "_", "-"))
	if flag == nil || name != settingName(flag.Name) || CommandLineOnly(flag.Name) {
		return fileSetting{}, configError("%s: unknown setting %q", where, name).
			Advise("see postraft.cf(5), or run: postraft agent --help")
	}

	err := flag.Value.Set(text)
	stray, remedy := dict.StrayText(text)
	switch {
	case err != nil && stray != "":
		return fileSetting{}, configError("%s: %s = %s: the %s is part of the value: %v", where, name, text, stray, err).Advise("%s", remedy)
	case err != nil:
		return fileSetting{}, configError("%s: %s = %s: %v", where, name, text, err)
	case stray != "":
		s.warnOfMistake("%s: the %s is part of the value of %s; %s", where, stray, name, remedy)
	}
	return fileSetting{flag: flag.Name, text: text, line: line.Line}, nil
}
