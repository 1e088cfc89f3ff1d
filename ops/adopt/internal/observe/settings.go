package observe

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// Postfix takes a parameter from main.cf, unless the service's line in master.cf overrides it with -o. A migration treats both alike.
// It edits values without expanding them, so that a $name in them survives.

// A Parameter is a name with its value, either in main.cf or in an option -o of one service in master.cf.
type Parameter struct {
	Service string // name/type in master.cf; empty in main.cf
	Name    string

	Raw      string // the value as it is written
	Expanded string // the value with each $name replaced
	Default  string // the default of Postfix
}

// NewParameter returns the parameter with a name as postconf(1) prints it.
func NewParameter(name, raw string) *Parameter {
	service, plainName, hasService := strings.CutLast(name, "/")
	if !hasService {
		return &Parameter{Name: name, Raw: raw}
	}
	return &Parameter{Service: service, Name: plainName, Raw: raw}
}

// String returns the name of the parameter as postconf(1) prints it, such as smtp/inet/mynetworks.
func (p *Parameter) String() string {
	if p.Service != "" {
		return p.Service + "/" + p.Name
	}
	return p.Name
}

// Settings are the parameters and services of a Postfix instance.
type Settings struct {
	Parameters []*Parameter          // those of main.cf ordered by name, then those of master.cf
	ByName     map[string]*Parameter // the same, by Parameter.String
	Services   []Service
	Unused     map[string]string // values of the parameters of main.cf to which nothing refers, without expansion
	NameParts  map[string]bool   // parameters that hold a part of the name of a table, as in ${indexed}transport
	Types      []string          // of the tables that Postfix can open

	// The texts of the files are set only by ReadInstance.
	MainCF   []byte
	MasterCF []byte

	configDir string

	// These describe an unfinished migration; see approvals.go.
	TemporaryApprovals Approvals
	WithoutApprovals   []*Parameter // the parameters that have them in the files, with their values once they are removed
}

// Dir returns the directory of main.cf.
func (s *Settings) Dir() string {
	return s.configDir
}

// Path returns the path of a file beside main.cf.
func (s *Settings) Path(name string) string {
	return filepath.Join(s.Dir(), name)
}

// Parameter returns the parameter with this name. That of an override that master.cf lacks has an empty value.
func (s *Settings) Parameter(name string) *Parameter {
	return cmp.Or(s.ByName[name], NewParameter(name, ""))
}

// Value returns the expanded value of a parameter of main.cf.
func (s *Settings) Value(name string) string {
	return s.Parameter(name).Expanded
}

// UTF8 reports whether Postfix requires keys and values to be UTF-8.
func (s *Settings) UTF8() bool {
	return maincf.IsYes(s.Value("smtputf8_enable"))
}

// InstanceSuffix returns what tells the files of this instance from those of others, such as "@postfix-out". It is empty for the default
// instance.
func (s *Settings) InstanceSuffix() string {
	dir := s.ByName["config_directory"]
	if dir == nil || s.Dir() == cmp.Or(dir.Default, s.Dir()) {
		return ""
	}
	return "@" + strings.NewReplacer(" ", "_", ",", "_", "$", "_").Replace(filepath.Base(s.Dir()))
}

// IsAliasFile reports whether local(8) or newaliases(1) uses the table.
func (s *Settings) IsAliasFile(table dict.Name) bool {
	return maincf.Names(s.Value("alias_maps") + " " + s.Value("alias_database"))[table.String()]
}

// Clone returns settings with parameters of their own.
func (s *Settings) Clone() *Settings {
	copied := *s
	copied.Parameters = nil
	copied.ByName = map[string]*Parameter{}
	for _, parameter := range s.Parameters {
		own := *parameter
		copied.Parameters = append(copied.Parameters, &own)
		copied.ByName[own.String()] = &own
	}
	return &copied
}

// Set gives a parameter another raw value, and expands the values that depend on it again.
func (s *Settings) Set(parameter *Parameter, raw string) {
	parameter.Raw = raw
	lookup := func(name string) (string, bool) { return cmp.Or(s.Parameter(name).Raw, s.Unused[name]), true }
	for _, affected := range append(s.Referrers()[parameter.Name], parameter) {
		// After an error, the earlier expansion is the best that is known.
		if expansion, err := maincf.ExpandValue(affected.Raw, lookup); err == nil {
			affected.Expanded = expansion.Text
		}
	}
}

// Remove removes a parameter.
func (s *Settings) Remove(parameter *Parameter) {
	delete(s.ByName, parameter.String())
	s.Parameters = slices.DeleteFunc(s.Parameters, func(other *Parameter) bool { return other == parameter })
}

// WithCommas separates the words of a list by commas instead of white space, which postconf does not accept in master.cf.
func WithCommas(value string) string {
	return strings.Join(dict.Words(value), ",")
}

// IsSameList reports whether two values differ at most in their separators, as "a b" and "a,b" do.
func IsSameList(a, b string) bool {
	return WithCommas(a) == WithCommas(b)
}

// DatabaseType returns the type for a new database: the site's default_database_type, unless Postfix has been built without it.
func (s *Settings) DatabaseType() string {
	preferred := s.Value("default_database_type")
	if !s.LacksType(preferred) {
		return preferred
	}
	for _, other := range dict.SingleFileDatabaseTypes() {
		if slices.Contains(s.Types, other) {
			return other
		}
	}
	return preferred
}

// LacksType reports whether a type of table is a database that Postfix has been built without.
func (s *Settings) LacksType(tableType string) bool {
	return dict.DatabaseSuffix(tableType) != "" && len(s.Types) > 0 && !slices.Contains(s.Types, tableType)
}

// Has reports whether main.cf sets a parameter, or Postfix has a default for it.
func (s *Settings) Has(param string) bool {
	_, isUnused := s.Unused[param]
	return isUnused || s.ByName[param] != nil
}
