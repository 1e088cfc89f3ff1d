package adopt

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
	"postraft/ops/internal/relay/adopted"
	"postraft/proxy"
)

// A Place is a parameter of main.cf, or a parameter that master.cf overrides for one service with -o.
type Place struct {
	Service string // name/type in master.cf; empty in main.cf
	Param   string

	raw, expanded string // value without and with expansion of $name
	standard      string // the default of Postfix
}

// newPlace returns the place with a name as postconf(1) prints it.
func newPlace(name, raw string) *Place {
	at := strings.LastIndexByte(name, '/')
	return &Place{Service: name[:max(at, 0)], Param: name[at+1:], raw: raw}
}

func (p *Place) String() string {
	if p.Service != "" {
		return p.Service + "/" + p.Param
	}
	return p.Param
}

// MarshalText implements encoding.TextMarshaler.
func (p *Place) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// commandColumn is the index of the command among the fields of a service.
const commandColumn = 7

// A service is a line of master.cf.
type service struct {
	name   string // name/type
	fields []string
}

// command returns the name of the daemon, without its directory.
func (s service) command() string {
	if len(s.fields) <= commandColumn {
		return ""
	}
	return filepath.Base(s.fields[commandColumn])
}

// Settings are the parameters and services of a Postfix instance.
type Settings struct {
	places    []*Place          // those of main.cf ordered by name, then those of master.cf
	params    map[string]*Place // the same, by Place.String
	services  []service
	unused    map[string]string // values of the parameters of main.cf to which nothing refers, without expansion
	nameParts map[string]bool   // parameters that hold a part of the name of a table, as in ${indexed}transport
	types     []string          // of the tables that Postfix can open

	// These are set only by ReadInstance.
	configDir        string
	mainCF, masterCF []byte

	unfinished approvals // the extra approvals of an unfinished migration, which the places do not show
	cleanUp    []edit    // remove those from the files
}

// Read reads the settings with postconf(1). It trusts the parameter config_directory; see ReadInstance.
func Read(ctx context.Context, postfix proxy.Postfix) (*Settings, error) {
	output, err := runPostconf(ctx, postfix, "", "-x", "-d", "-P", "-Px", "-M", "-m")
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
	s.configDir, err = instanceDir(ctx, configDir)
	if err != nil {
		return nil, err
	}
	s.mainCF, err = os.ReadFile(s.file("main.cf"))
	if err != nil {
		return nil, err
	}
	s.masterCF, err = os.ReadFile(s.file("master.cf"))
	if err != nil {
		return nil, err
	}
	return s, nil
}

// instanceDir returns the directory that Postfix's commands use with the option "-c configDir", or without it if configDir is empty.
func instanceDir(ctx context.Context, configDir string) (string, error) {
	if dir := cmp.Or(configDir, os.Getenv("MAIL_CONFIG")); dir != "" {
		return filepath.Abs(dir)
	}
	defaults, err := proxy.Postconf(ctx, "", "-d", "config_directory")
	return defaults["config_directory"], err
}

// instanceFiles returns the files in a configuration directory that a migration may write.
func instanceFiles(dir string) []string {
	var paths []string
	for _, name := range slices.AppendSeq([]string{"main.cf", "master.cf", adopted.RecordFile}, maps.Keys(companionFiles())) {
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths
}

// dir returns the directory of main.cf.
func (s *Settings) dir() string {
	return cmp.Or(s.configDir, s.Value("config_directory"))
}

// file returns the path of a file beside main.cf.
func (s *Settings) file(name string) string {
	return filepath.Join(s.dir(), name)
}

// runPostconf returns what postconf(1) prints with each option, and all its "warnings".
func runPostconf(ctx context.Context, postfix proxy.Postfix, options ...string) (map[string]string, error) {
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

// parseUnused returns the values of the unused parameters in the warnings of postconf(1).
func parseUnused(warnings string) map[string]string {
	unused := map[string]string{}
	for _, m := range unusedParameter.FindAllStringSubmatch(warnings, -1) {
		unused[m[1]] = m[2]
	}
	return unused
}

// parseServices parses the output of postconf -M.
func parseServices(output string) []service {
	var services []service
	for line := range strings.Lines(output) {
		if fields := strings.Fields(line); len(fields) > commandColumn {
			services = append(services, service{name: fields[0] + "/" + fields[1], fields: fields})
		}
	}
	return services
}

// parse parses the result of runPostconf.
func parse(output map[string]string) *Settings {
	s := &Settings{params: map[string]*Place{}, unused: parseUnused(output["warnings"]), services: parseServices(output["-M"])}
	for _, text := range []string{output[""], output["-P"]} {
		for name, value := range proxy.ParsePostconf(text) {
			p := newPlace(name, value)
			if earlier := s.params[name]; earlier != nil { // master.cf has the service twice.
				s.remove(earlier)
			}
			s.places = append(s.places, p)
			s.params[name] = p
		}
	}
	for name, value := range proxy.ParsePostconf(output["-x"] + output["-Px"]) {
		if p := s.params[name]; p != nil {
			p.expanded = value
		}
	}
	for name, value := range proxy.ParsePostconf(output["-d"]) {
		if p := s.params[name]; p != nil {
			p.standard = value
		}
	}
	s.types = strings.Fields(output["-m"])
	s.setAsideExtraApprovals()
	s.findNameParts()
	return s
}

// place returns the place with this name. That of an override that master.cf lacks has an empty value.
func (s *Settings) place(name string) *Place {
	return cmp.Or(s.params[name], newPlace(name, ""))
}

// rawValue returns the value of a parameter of main.cf without expansion.
func (s *Settings) rawValue(name string) string {
	if p := s.params[name]; p != nil {
		return p.raw
	}
	return ""
}

// Value returns the expanded value of a parameter of main.cf.
func (s *Settings) Value(name string) string {
	if p := s.params[name]; p != nil {
		return p.expanded
	}
	return ""
}

// UTF8 reports whether Postfix requires keys and values to be UTF-8.
func (s *Settings) UTF8() bool { return s.Value("smtputf8_enable") == "yes" }

// service returns the service with this name/type. Like master(8), it takes the last of several.
func (s *Settings) service(name string) (service, bool) {
	for _, v := range slices.Backward(s.services) {
		if v.name == name {
			return v, true
		}
	}
	return service{}, false
}

// overrides returns the -o options of a service of the type unix, each as name=value.
func (s *Settings) overrides(service string) (options []string) {
	for _, place := range s.places {
		if place.Service == service+"/unix" {
			options = append(options, place.Param+"="+place.raw)
		}
	}
	return options
}

// referrers returns, for each parameter, the places whose values refer to it, directly or through other parameters.
func (s *Settings) referrers() map[string][]*Place {
	all := map[string][]*Place{}
	for _, place := range s.places {
		seen := map[string]bool{}
		var follow func(*Place)
		follow = func(from *Place) {
			if from == nil || approvalLists[from.Param] {
				return
			}
			for _, name := range maincf.References(from.raw) {
				if !seen[name] {
					seen[name], all[name] = true, append(all[name], place)
					follow(s.params[name])
				}
			}
		}
		follow(place)
	}
	return all
}
