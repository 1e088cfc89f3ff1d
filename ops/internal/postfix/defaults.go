package postfix

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route/conf"
	"postraft/proxy"
)

// defaultsFile lists the default values of Postfix's parameters, in the syntax of main.cf. "postraft dev --demo" writes it
// to its configuration directory, so that route also works on a machine without Postfix.
const defaultsFile = "postconf.defaults"

// UsesDefaultsFile reports whether the configuration in dir is read without postconf(1). That requires a directory that
// brings its own defaults: those of a real instance depend on its version and host, and are never guessed.
func UsesDefaultsFile(dir string) bool {
	if dir == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, defaultsFile))
	if err != nil {
		return false
	}
	_, err = os.Stat(proxy.PostfixCommand("postconf"))
	return errors.Is(err, fs.ErrNotExist)
}

// loadWithDefaultsFile is like loadConfig, but takes the defaults from defaultsFile.
func loadWithDefaultsFile(files configFiles, settings Settings) (*conf.Config, error) {
	defaults, err := os.ReadFile(filepath.Join(files.dir, defaultsFile))
	if err != nil {
		return nil, err
	}
	expand := func(options []string) (map[string]string, error) {
		values := map[string]string{"config_directory": files.dir}
		if err := parseParameters(values, defaultsFile, string(defaults)); err != nil {
			return nil, err
		}
		if err := parseParameters(values, "main.cf", files.mainCF); err != nil {
			return nil, err
		}
		for _, option := range options {
			name, value, _ := strings.Cut(option, "=")
			values[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
		return expandParameters(values)
	}
	return newConfig(files, settings, expand, nil)
}

// parseParameters adds the "name = value" lines of a file to values. Like postconf(1), it collapses white space.
func parseParameters(values map[string]string, file, text string) error {
	for line, err := range dict.LogicalLines(strings.NewReader(text)) {
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		if line.Comment {
			continue
		}
		name, value, found := strings.Cut(string(line.Text), "=")
		if !found || line.Orphan || len(strings.Fields(name)) != 1 {
			return fmt.Errorf("line %d of %s is not of the form name = value", line.Line, file)
		}
		values[strings.TrimSpace(name)] = strings.Join(strings.Fields(value), " ")
	}
	return nil
}

// expandParameters replaces the references between parameters.
func expandParameters(values map[string]string) (map[string]string, error) {
	lookup := func(name string) string { return values[name] }
	expanded := make(map[string]string, len(values))
	for name, value := range values {
		text, ok := maincf.Expand(value, lookup)
		if !ok {
			return nil, fmt.Errorf("%s has a conditional or circular expression, which needs postconf(1)", name)
		}
		expanded[name] = text
	}
	return expanded, nil
}
