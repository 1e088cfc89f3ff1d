package observe

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"postraft/proxy"
)

// The settings are read with postconf(1), because only Postfix itself knows all defaults of its version and build. A migration
// compares values with those defaults, and finds tables in them.

// Read reads the settings with postconf(1). It trusts the parameter config_directory; see ReadInstance.
func Read(ctx context.Context, postfix proxy.Postfix) (*Settings, error) {
	output, err := RunPostconf(ctx, postfix, "", "-x", "-d", "-P", "-Px", "-M", "-m")
	if err != nil {
		return nil, fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	return parse(output), nil
}

// ReadInstance reads the settings of the instance in a directory, or of the default instance if configDir is empty. A main.cf that was
// copied from another instance may have a config_directory that names that one. Like Postfix, the result disregards it.
func ReadInstance(ctx context.Context, configDir string) (*Settings, error) {
	s, err := Read(ctx, proxy.Commands(configDir))
	if err != nil {
		return nil, err
	}
	s.configDir, err = InstanceDir(ctx, configDir)
	if err != nil {
		return nil, err
	}
	s.MainCF, err = os.ReadFile(s.Path("main.cf"))
	if err != nil {
		return nil, err
	}
	s.MasterCF, err = os.ReadFile(s.Path("master.cf"))
	if err != nil {
		return nil, err
	}
	return s, nil
}

// InstanceDir returns the directory that Postfix's commands use with the option "-c configDir", or without it if configDir is empty.
func InstanceDir(ctx context.Context, configDir string) (string, error) {
	if dir := cmp.Or(configDir, os.Getenv("MAIL_CONFIG")); dir != "" {
		return filepath.Abs(dir)
	}
	defaults, err := proxy.Postconf(ctx, "", "-d", "config_directory")
	return defaults["config_directory"], err
}

// RunPostconf returns what postconf(1) prints with each option, and all its "warnings".
func RunPostconf(ctx context.Context, postfix proxy.Postfix, options ...string) (map[string]string, error) {
	output := map[string]string{}
	for _, option := range options {
		out, stderr, err := postfix(ctx, "postconf", nil, strings.Fields(option)...)
		if err != nil {
			return nil, proxy.CommandError("postconf", stderr, err)
		}
		output[option] = string(out)
		output["warnings"] += stderr
	}
	return output, nil
}

// unusedParameter matches a warning of postconf, which shows such a parameter nowhere else.
var unusedParameter = regexp.MustCompile(`main\.cf: unused parameter: (\w+)=(.*)`)

// ParseUnused returns the values of the unused parameters in the warnings of postconf(1).
func ParseUnused(warnings string) map[string]string {
	unused := map[string]string{}
	for _, m := range unusedParameter.FindAllStringSubmatch(warnings, -1) {
		unused[m[1]] = m[2]
	}
	return unused
}

// ParseServices parses the output of postconf -M.
func ParseServices(output string) []Service {
	var services []Service
	for line := range strings.Lines(output) {
		if fields := strings.Fields(line); len(fields) > CommandColumn {
			services = append(services, Service{Name: fields[0] + "/" + fields[1], Fields: fields})
		}
	}
	return services
}

// parse parses the result of RunPostconf.
func parse(output map[string]string) *Settings {
	s := &Settings{ByName: map[string]*Place{}, Unused: ParseUnused(output["warnings"]), Services: ParseServices(output["-M"])}
	for _, text := range []string{output[""], output["-P"]} {
		for name, value := range proxy.ParsePostconf(text) {
			p := NewPlace(name, value)
			if earlier := s.ByName[name]; earlier != nil { // master.cf has the service twice.
				s.Remove(earlier)
			}
			s.Places = append(s.Places, p)
			s.ByName[name] = p
		}
	}
	for name, value := range proxy.ParsePostconf(output["-x"] + output["-Px"]) {
		if p := s.ByName[name]; p != nil {
			p.Expanded = value
		}
	}
	for name, value := range proxy.ParsePostconf(output["-d"]) {
		if p := s.ByName[name]; p != nil {
			p.Default = value
		}
	}
	s.Types = strings.Fields(output["-m"])
	s.hideTemporaryApprovals()
	s.findNameParts()
	return s
}
