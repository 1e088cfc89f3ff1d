package setup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"postraft/dict/base/safefile"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/api"
)

const (
	// packagedDigest is the SHA-256 of ops/dist/package/postraft.cf, which never changes.
	packagedDigest = "f5e0300ffec5146daf84dd460f79299f65644113e06e395bedcca91ffc697e4f"

	// signature starts the first line of a generated file. The digest of the other lines follows it.
	signature = "# Written by postraft init: "
)

// These settings have a meaning for the set-up.
const (
	bootstrapExpect = "bootstrap_expect"
	join            = "join"
	secretFile      = "secret_file"
	snapshotDir     = "snapshot_dir"
)

// Settings are the values of settings, by their names in postraft.cf.
type Settings map[string]string

// IsSetting reports whether a flag of the agent can be given to init, which writes it to the file. An invitation replaces --join.
func IsSetting(flag *pflag.Flag) bool {
	return !agentconfig.CommandLineOnly(flag.Name) && flag.Name != join
}

// GivenSettings returns the settings on a parsed command line, and those in the environment, which the service would not see.
// It makes paths absolute.
func GivenSettings(flags *pflag.FlagSet, getenv func(name string) string) (Settings, error) {
	settings := Settings{}
	var errs []error
	flags.VisitAll(func(flag *pflag.Flag) {
		name := agentconfig.SettingName(flag.Name)
		value := getenv(agentconfig.EnvPrefix + strings.ToUpper(name))
		if !IsSetting(flag) || !flag.Changed && value == "" {
			return
		}
		if flag.Changed {
			value = flag.Value.String()
		}
		if strings.ContainsAny(value, "\r\n") {
			errs = append(errs, api.Errorf(api.Usage, "the value of --%s has a line break", flag.Name))
		}
		if value != "" && slices.Contains([]string{"FILE", "DIR", "SOCKET"}, flag.Value.Type()) {
			absolute, err := filepath.Abs(value)
			errs = append(errs, err)
			value = absolute
		}
		settings[name] = value
	})
	return settings, errors.Join(errs...)
}

// A fileState says who has written a configuration file.
type fileState int

const (
	unused    fileState = iota // missing, empty, or the package's example
	generated                  // written by init, and unchanged since
	edited                     // written by init, and changed since
	foreign
)

// A configFile is the configuration that exists before the set-up.
type configFile struct {
	state    fileState
	settings Settings // only of a generated file
}

func readConfigFile(path string) (configFile, error) {
	// Reading a pipe or a device might never end.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return configFile{}, fileError(fmt.Errorf("read the configuration %s: %w", path, safefile.ErrNotRegular))
	}
	content, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return configFile{}, fileError(fmt.Errorf("read the configuration: %w", err))
	}
	text := string(content)
	_, body, _ := strings.Cut(text, "\n")
	switch {
	case text == "" || digest(text) == packagedDigest:
		return configFile{state: unused}, nil
	case text == sign(body):
		return configFile{state: generated, settings: parseGenerated(body)}, nil
	case strings.Contains("\n"+text, "\n"+signature):
		return configFile{state: edited}, nil
	}
	return configFile{state: foreign}, nil
}

func digest(text string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
}

func sign(body string) string {
	return signature + digest(body)[:16] + "\n" + body
}

// format returns the text of a configuration file, with one line for each setting.
func (s Settings) format() string {
	var body strings.Builder
	body.WriteString("# You may edit this file. See postraft.cf(5).\n\n")
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if name == bootstrapExpect {
			body.WriteString("# Remove the next line once the cluster exists. Otherwise this node forms a second one if it loses its data.\n")
		}
		body.WriteString(strings.TrimSpace(name+" = "+s[name]) + "\n")
	}
	return sign(body.String())
}

// quoteLines returns the lines for some of the settings, as in: "name = relay2" and "zone = berlin".
func (s Settings) quoteLines(names []string) string {
	var lines []string
	for _, name := range names {
		lines = append(lines, `"`+name+" = "+s[name]+`"`)
	}
	return strings.Join(lines, " and ")
}

// parseGenerated is the inverse of Settings.format.
func parseGenerated(body string) Settings {
	settings := Settings{}
	for line := range strings.Lines(body) {
		name, value, isSetting := strings.Cut(line, " =")
		if isSetting {
			settings[name] = strings.TrimSpace(value)
		}
	}
	return settings
}
