package adopt

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"postraft/dict/maincf"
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

// A service is a line of master.cf.
type service struct {
	name   string // name/type
	fields []string
}

// command returns the name of the daemon, without its directory.
func (s service) command() string {
	if len(s.fields) < 8 {
		return ""
	}
	return filepath.Base(s.fields[7])
}

// Settings are the parameters and services of a Postfix instance.
type Settings struct {
	places    []*Place          // those of main.cf ordered by name, then those of master.cf
	params    map[string]*Place // the same, by Place.String
	services  []service
	unused    map[string]string // values of the parameters of main.cf to which nothing refers, without expansion
	nameParts map[string]bool   // parameters that hold a part of the name of a table, as in ${indexed}transport
	types     []string          // of the tables that Postfix can open

	unfinished approvals // the extra approvals of an unfinished migration, which the places do not show
	cleanUp    []edit    // remove those from the files
}

// Read reads the settings with postconf(1).
func Read(ctx context.Context, postfix proxy.Postfix) (*Settings, error) {
	output := map[string]string{}
	for _, option := range []string{"", "-x", "-d", "-P", "-Px", "-M", "-m"} {
		out, said, err := postfix(ctx, "postconf", nil, strings.Fields(option)...)
		if err != nil {
			return nil, fmt.Errorf("read the configuration of Postfix: %w", proxy.CommandError("postconf", said, err))
		}
		output[option] = string(out)
		output["warnings"] += said
	}
	return parse(output), nil
}

// unusedParameter matches a warning of postconf, which shows such a parameter nowhere else.
var unusedParameter = regexp.MustCompile(`main\.cf: unused parameter: (\w+)=(.*)`)

// parse parses what postconf prints with each option, and its "warnings".
func parse(output map[string]string) *Settings {
	s := &Settings{params: map[string]*Place{}, unused: map[string]string{}}
	for _, m := range unusedParameter.FindAllStringSubmatch(output["warnings"], -1) {
		s.unused[m[1]] = m[2]
	}
	for _, text := range []string{output[""], output["-P"]} {
		for name, value := range proxy.ParsePostconf(text) {
			p := newPlace(name, value)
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
	for line := range strings.Lines(output["-M"]) {
		if fields := strings.Fields(line); len(fields) >= 8 {
			s.services = append(s.services, service{fields[0] + "/" + fields[1], fields})
		}
	}
	s.types = strings.Fields(output["-m"])
	s.setAsideExtraApprovals()
	s.findNameParts()
	return s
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

// service returns the service with this name/type.
func (s *Settings) service(name string) (service, bool) {
	for _, v := range s.services {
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
