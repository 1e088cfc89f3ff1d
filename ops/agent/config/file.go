package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"postraft/dict"
)

type fileSetting struct {
	flag string // the name of its flag
	text string
	line int
}

// readFile parses a configuration file, which has the syntax of main.cf. It returns the valid
// settings by the name of their flag. The default file need not exist.
func (s *Settings) readFile(path string) (map[string]fileSetting, []error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) && path == DefaultFile {
		return nil, nil
	}
	if err != nil {
		return nil, []error{Errorf("read configuration: %v", err)}
	}
	defer file.Close()

	settings := map[string]fileSetting{}
	var errs []error
	// Every value is validated on scratch flags, even if something else overrides it.
	scratch := New().Flags
	for line, err := range dict.LogicalLines(dict.Clean(file)) {
		if err != nil {
			return settings, append(errs, Errorf("%s: %v", path, err))
		}
		where := fmt.Sprintf("%s line %d", path, line.Line)
		if doubt := dict.SettingDoubt(line); doubt != "" {
			errs = append(errs, Errorf("%s: %s", where, doubt))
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
		if earlier, repeated := settings[setting.flag]; repeated && earlier.text != setting.text {
			s.warnOfMistake("%s: %s overrides line %d, which has no effect; merge the two lines, or remove one",
				where, SettingName(setting.flag), earlier.line)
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
		return fileSetting{}, Errorf("%s: expected NAME = VALUE", where)
	}
	flag := scratch.Lookup(strings.ReplaceAll(name, "_", "-"))
	if flag == nil || name != SettingName(flag.Name) || CommandLineOnly(flag.Name) {
		return fileSetting{}, Errorf("%s: unknown setting %q", where, name).
			Advise("see postraft.cf(5), or run: postraft agent --help")
	}

	err := flag.Value.Set(text)
	stray, remedy := dict.StrayText(text)
	switch {
	case err != nil && stray != "":
		return fileSetting{}, Errorf("%s: %s = %s: the %s is part of the value: %v", where, name, text, stray, err).Advise("%s", remedy)
	case err != nil:
		return fileSetting{}, Errorf("%s: %s = %s: %v", where, name, text, err)
	case stray != "":
		s.warnOfMistake("%s: the %s is part of the value of %s; %s", where, stray, name, remedy)
	}
	return fileSetting{flag: flag.Name, text: text, line: line.Line}, nil
}
