package observe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/ops/postfix"
	"postraft/proxy/postcmd"
)

// Package postfix parses and expands the configuration. A migration also needs each value as it is written, and its default, because it
// edits values and must be able to restore them. This file puts the three together as Parameters.

// ReadInstance reads the settings of the instance in a directory, or of the default instance if configDir is empty. A main.cf that was
// copied from another instance may have a config_directory that names that one. Like Postfix, the result disregards it.
func ReadInstance(ctx context.Context, configDir string) (*Settings, error) {
	// A snapshot can do without Postfix and master.cf, but a migration cannot.
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		return nil, fmt.Errorf("find Postfix: %w", err)
	}
	dir, err := InstanceDir(ctx, configDir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, "master.cf")); err != nil {
		return nil, err
	}
	snapshot, err := postfix.Read(ctx, dir)
	if err != nil {
		return nil, fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	s := FromSnapshot(snapshot)
	s.MainCF = []byte(snapshot.MainCF)
	s.MasterCF = []byte(snapshot.MasterCF)
	return s, nil
}

// InstanceDir returns the directory that Postfix's commands use with the option "-c configDir", or without it if configDir is empty.
func InstanceDir(ctx context.Context, configDir string) (string, error) {
	if dir := cmp.Or(configDir, os.Getenv("MAIL_CONFIG")); dir != "" {
		return filepath.Abs(dir)
	}
	release, err := postfix.FindRelease(ctx)
	if err != nil {
		return "", err
	}
	return release.DefaultDir(), nil
}

// Read is like ReadInstance for a caller that can only run Postfix's commands. It trusts the parameter config_directory.
func Read(ctx context.Context, commands postcmd.Postfix) (*Settings, error) {
	files, err := AskPostconf(ctx, commands)
	if err != nil {
		return nil, fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	defaults, err := askDefaults(ctx, commands)
	if err != nil {
		return nil, err
	}
	types, _, err := runPostconf(ctx, commands, "-m")
	if err != nil {
		return nil, err
	}
	release := postfix.Release{Defaults: defaults, IsInstalled: true}
	files.Dir = cmp.Or(files.Dir, release.DefaultDir())
	snapshot, err := postfix.NewSnapshot(files, release)
	if err != nil {
		return nil, err
	}
	s := FromSnapshot(snapshot)
	s.Types = strings.Fields(types)
	return s, nil
}

// askDefaults returns the defaults of Postfix. If the name of the host makes "postconf -d" fail, postcmd.AskDefaults still gets them.
func askDefaults(ctx context.Context, commands postcmd.Postfix) (map[string]string, error) {
	output, _, err := runPostconf(ctx, commands, "-d")
	if err != nil {
		return postcmd.AskDefaults(ctx, "postconf")
	}
	return maps.Collect(postcmd.ParsePostconf(output)), nil
}

// unusedParameter matches a warning of postconf, which shows such a parameter nowhere else.
var unusedParameter = regexp.MustCompile(`main\.cf: unused parameter: (\w+=.*)`)

// AskPostconf returns main.cf and master.cf as postconf(1) prints them. Dir is empty unless it prints a config_directory.
func AskPostconf(ctx context.Context, commands postcmd.Postfix) (postfix.Files, error) {
	mainCF, warnings, err := runPostconf(ctx, commands, "-n")
	if err != nil {
		return postfix.Files{}, err
	}
	for _, match := range unusedParameter.FindAllStringSubmatch(warnings, -1) {
		mainCF += match[1] + "\n"
	}
	masterCF, _, err := runPostconf(ctx, commands, "-M")
	if err != nil {
		return postfix.Files{}, err
	}
	dir, _ := maincf.ParseMain("main.cf", mainCF).Find("config_directory")
	return postfix.Files{Dir: dir.Value, MainCF: mainCF, MasterCF: masterCF}, nil
}

func runPostconf(ctx context.Context, commands postcmd.Postfix, option string) (output, warnings string, err error) {
	stdout, stderr, err := commands(ctx, "postconf", nil, option)
	if err != nil {
		return "", "", postcmd.CommandError("postconf", stderr, err)
	}
	return string(stdout), stderr, nil
}

// FromSnapshot returns the settings of a snapshot, without MainCF and MasterCF.
func FromSnapshot(snapshot *postfix.Snapshot) *Settings {
	s := &Settings{
		ByName:    map[string]*Parameter{},
		Unused:    map[string]string{},
		Types:     snapshot.TableTypes,
		configDir: snapshot.Dir,
	}
	s.addParameters(snapshot)
	for _, service := range snapshot.Master.Services {
		s.addService(snapshot, service)
	}
	s.hideTemporaryApprovals()
	s.findNameParts()
	return s
}

func (s *Settings) addParameters(snapshot *postfix.Snapshot) {
	written := map[string]string{}
	for _, assignment := range snapshot.Main.Assignments {
		written[assignment.Name] = assignment.Value
		if _, isUsed := snapshot.Parameters[assignment.Name]; !isUsed {
			s.Unused[assignment.Name] = assignment.Value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(snapshot.Parameters)) {
		parameter := &Parameter{Name: name, Expanded: snapshot.Parameters[name], Default: snapshot.Release.Defaults[name]}
		parameter.Raw = parameter.Default
		if value, isWritten := written[name]; isWritten {
			parameter.Raw = value
		} else if parameter.Default == "" || name == "config_directory" {
			// The default depends on the host or the instance, so only its result is known.
			parameter.Raw = strings.ReplaceAll(parameter.Expanded, "$", "$$")
		}
		s.add(parameter)
	}
}

// addService adds a service of master.cf with the parameters of its overrides. It replaces an earlier service with the same name.
func (s *Settings) addService(snapshot *postfix.Snapshot, service maincf.Service) {
	name := service.String()
	s.Services = append(s.Services, Service{Name: name, Fields: service.Words.In(snapshot.MasterCF)})
	for _, parameter := range slices.Clone(s.Parameters) {
		if parameter.Service == name {
			s.Remove(parameter)
		}
	}

	var options []string
	for _, option := range service.Options {
		options = append(options, option.Name+"="+option.Value)
	}
	expanded := snapshot.Overrides(options)
	for _, option := range service.Options {
		s.add(&Parameter{Service: name, Name: option.Name, Raw: option.Value, Expanded: expanded[option.Name]})
	}
}

// add appends a parameter, instead of an earlier one with its name.
func (s *Settings) add(parameter *Parameter) {
	if earlier := s.ByName[parameter.String()]; earlier != nil {
		s.Remove(earlier)
	}
	s.Parameters = append(s.Parameters, parameter)
	s.ByName[parameter.String()] = parameter
}
