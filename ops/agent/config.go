package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"postraft/ops/api"
	"postraft/dict"
	"postraft/dict/private"
)

const (
	defaultConfigFile = "/etc/postraft/postraft.cf"
	defaultDataDir    = "/var/lib/postraft"

	// EnvPrefix is the prefix of the environment variables with settings.
	EnvPrefix = "POSTRAFT_"
)

func configError(format string, args ...any) *api.Error {
	return api.Errorf(api.Config, format, args...)
}

// Load adds settings from the environment and the configuration file to those of the command line. It returns all
// errors joined, not only the first one.
func (s *Settings) Load(environ []string) error {
	s.environ = environ
	env := map[string]string{}
	for _, e := range environ {
		if k, v, ok := strings.Cut(e, "="); ok && strings.HasPrefix(k, EnvPrefix) {
			env[k] = v
		}
	}
	s.config = cmp.Or(s.config, env[EnvPrefix+"CONFIG"], defaultConfigFile)
	file, errs := s.readFile(s.config)
	s.Flags.VisitAll(func(f *pflag.Flag) {
		variable := EnvPrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		v, ok := env[variable]
		delete(env, variable)
		if f.Changed {
			s.origin[f.Name] = "command line"
			return
		}
		if ok && !CommandLineOnly(f.Name) {
			s.origin[f.Name] = "environment " + variable
			if err := f.Value.Set(v); err != nil {
				errs = append(errs, configError("environment variable %s=%q: %v", variable, v, err))
			}
		} else if in, ok := file[f.Name]; ok {
			s.origin[f.Name] = fmt.Sprintf("%s:%d", s.config, in.line)
			f.Value.Set(in.text) // cannot fail: readFile has checked the text
		}
	})
	for k := range env { // only a warning, because the variable may be for another program
		s.warnings = append(s.warnings, "environment variable "+k+" is no setting of the agent")
	}
	if where, given := s.origin["log-store"]; given {
		s.warnings = append(s.warnings, where+": log_store has no effect, as there is only one kind of log; remove the setting")
	}
	if odd := private.Hidden(s.secretFile); odd != "" {
		s.warnings = append(s.warnings, fmt.Sprintf("secret file %s: the %s counts as a part of the secret, so only nodes with "+
			"the same bytes can join; copy the file of a member byte for byte", s.secretFile, odd))
	}
	slices.Sort(s.warnings)
	if s.Node.MaxTableBytes == 0 {
		s.Flags.Lookup("max-table-bytes").Value.Set(defaultTableBytes("/"))
	}
	s.Node.Rejoin = s.leaveOnStop || s.Node.RemoveAfter > 0
	if s.keepName(); s.Node.Name == "" {
		errs = append(errs, configError("this host has no name; choose one with --name"))
	}
	_, err := s.proxyAliases()
	return errors.Join(append(errs, err, s.checkFiles())...)
}

// CommandLineOnly reports whether a setting is accepted only on the command line. In the file or the environment, reset
// and check-config would take effect at every start.
func CommandLineOnly(name string) bool {
	return name == "config" || name == "reset" || name == "check-config"
}

// A fileSetting is a setting in the configuration file.
type fileSetting struct {
	text string
	line int
}

// readFile parses a configuration file, which has the syntax of main.cf. It returns the valid settings by name of the flag. The
// default file need not exist.
func (s *Settings) readFile(path string) (values map[string]fileSetting, errs []error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) && path == defaultConfigFile {
		return nil, nil
	}
	if err != nil {
		return nil, []error{configError("read configuration: %v", err)}
	}
	defer f.Close()
	values = map[string]fileSetting{}
	check := NewSettings().Flags // takes each value to see whether it is valid, also one that is overridden
	for line, err := range dict.LogicalLines(dict.Clean(f)) {
		if err != nil {
			return values, append(errs, configError("%s: %v", path, err))
		}
		if why := dict.SettingDoubt(line); why != "" {
			errs = append(errs, configError("%s line %d: %s", path, line.Line, why))
			continue
		}
		if line.Comment {
			continue
		}
		name, value, ok := strings.Cut(string(line.Text), "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if !ok || line.Orphan || name == "" {
			errs = append(errs, configError("%s line %d: want: name = value", path, line.Line))
			continue
		}
		flag := check.Lookup(strings.ReplaceAll(name, "_", "-"))
		if flag == nil || strings.Contains(name, "-") || CommandLineOnly(flag.Name) {
			errs = append(errs, configError("%s line %d: there is no setting %q", path, line.Line,
				name).Advise("see: postraft agent --help, or postraft.cf(5)"))
			continue
		}
		err := flag.Value.Set(value)
		if odd := dict.Lookalike([]byte(value)); odd != "" && err != nil {
			err = fmt.Errorf("%s: %w", odd, err)
		} else if odd != "" {
			s.warnings = append(s.warnings, fmt.Sprintf("%s line %d: the %s is part of the value of %s", path, line.Line, odd, name))
		}
		if err != nil {
			errs = append(errs, configError("%s line %d: %s = %s: %v", path, line.Line, name, value, err))
			continue
		}
		if earlier, twice := values[flag.Name]; twice {
			s.warnings = append(s.warnings, fmt.Sprintf("%s line %d: %s overrides line %d", path, line.Line, name, earlier.line))
		}
		values[flag.Name] = fileSetting{value, line.Line}
	}
	return values, errs
}

// reload returns new settings from the same command line and environment and the present configuration file.
func (s *Settings) reload() (*Settings, error) {
	next := NewSettings()
	var err error
	s.Flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed { // only flags of the command line are marked as changed
			err = errors.Join(err, next.Flags.Set(f.Name, f.Value.String()))
		}
	})
	return next, errors.Join(err, next.Load(s.environ))
}

// needRestart lists the settings that differ in next and that are not reloadable.
func (s *Settings) needRestart(next *Settings) []string {
	var names []string
	s.Flags.VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(reloadableFlags, f.Name) && next.Flags.Lookup(f.Name).Value.String() != f.Value.String() {
			names = append(names, f.Name)
		}
	})
	return names
}
