package postfix

// This file decides which parameters an instance has, and expands them. Like postconf(1), it leaves out an assignment that nothing reads,
// so that a table in a misspelt or abandoned parameter does not count as being in use.

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/internal/postfix/parameter"
)

// hostParameters are the parameters whose defaults depend on the instance and its host, so that package maincf supplies them.
var hostParameters = []string{"config_directory", "myhostname", "mydomain", "mynetworks"}

// An evaluator expands the parameters of one snapshot.
type evaluator struct {
	snapshot *Snapshot
	builtin  map[string]string // the defaults of the release and of the services
	defaults maincf.Defaults
	written  []maincf.Assignment // without those that a later one replaces
}

// evaluate sets the expanded parameters of main.cf and of each service.
func (s *Snapshot) evaluate() error {
	dir, err := filepath.Abs(s.Dir)
	if err != nil {
		return err
	}
	e := evaluator{
		snapshot: s,
		builtin:  serviceDefaults(s.Master),
		written:  effective(Written(s.Main, s.Master)),
	}
	maps.Copy(e.builtin, s.Release.Defaults)
	e.defaults, err = maincf.NewDefaults(dir, e.builtin)
	if err != nil {
		return err
	}
	s.Parameters, err = e.expandAll(s.Main.Assignments)
	if err != nil {
		return err
	}

	for _, service := range s.Master.Services {
		if len(service.Options) == 0 {
			continue
		}
		values, err := e.expandService(service)
		if err != nil {
			return err
		}
		s.services = append(s.services, values)
	}
	return nil
}

// effective returns the assignments that no later one replaces, in order.
func effective(written []maincf.Assignment) []maincf.Assignment {
	var kept []maincf.Assignment
	for i, assignment := range written {
		replaces := func(later maincf.Assignment) bool {
			return later.Name == assignment.Name && later.Service == assignment.Service
		}
		if !slices.ContainsFunc(written[i+1:], replaces) {
			kept = append(kept, assignment)
		}
	}
	return kept
}

// expandService expands all parameters again, because any of them may refer to an option.
func (e evaluator) expandService(service maincf.Service) (serviceValues, error) {
	all, err := e.expandAll(slices.Concat(e.snapshot.Main.Assignments, service.Options))
	if err != nil {
		return serviceValues{}, err
	}
	values := serviceValues{overrides: map[string]string{}}
	for _, option := range service.Options {
		values.options = append(values.options, option.Name+"="+option.Value)
	}
	for name, value := range all {
		if _, isOption := service.Find(name); isOption || value != e.snapshot.Parameters[name] {
			values.overrides[name] = value
		}
	}
	return values, nil
}

// expandAll returns the parameters as they are after some assignments.
func (e evaluator) expandAll(assignments []maincf.Assignment) (map[string]string, error) {
	parameters, err := e.defaults.With(assignments)
	if err != nil {
		return nil, err
	}
	classes, err := parameters.Expand("smtpd_restriction_classes")
	if err != nil {
		return nil, err
	}

	// The assignments come first, so that an error is found where it was made.
	values := make(map[string]string, len(e.builtin))
	assignments = effective(assignments)
	for _, assignment := range assignments {
		name := assignment.Name
		isClass := slices.Contains(dict.Words(classes.Text), name)
		if !isClass && !e.exists(name) {
			continue
		}
		expansion, err := parameters.Expand(name)
		isTraced := isClass || parameter.IsModelled(name)
		if err != nil && (isTraced || e.isBuiltin(name)) {
			return nil, err
		}
		if err != nil {
			e.snapshot.assume("Postfix does not use %s, which cannot be expanded (%v).", name, err)
		}
		if isTraced {
			e.noteUndefined(expansion.Undefined, assignments)
		}
		values[name] = expansion.Text
	}

	for _, name := range slices.Concat(hostParameters, slices.Sorted(maps.Keys(e.builtin))) {
		expansion, err := parameters.Expand(name)
		if err != nil {
			return nil, err
		}
		values[name] = expansion.Text
	}
	return values, nil
}

// noteUndefined records the references to parameters that have no value, with the first assignment that makes each.
func (e evaluator) noteUndefined(names []string, assignments []maincf.Assignment) {
	for _, name := range names {
		index := slices.IndexFunc(assignments, func(a maincf.Assignment) bool { return refersTo(a.Value, name) })
		if index >= 0 {
			at := assignments[index]
			e.snapshot.assume("$%s in %s:%d is empty, because it is not set and has no known default.", name, at.File, at.Line)
		}
	}
}

func (e evaluator) isBuiltin(name string) bool {
	_, hasDefault := e.builtin[name]
	return hasDefault || slices.Contains(hostParameters, name)
}

// exists reports whether Postfix may read an assigned parameter that is not a restriction class (postconf_user.c).
func (e evaluator) exists(name string) bool {
	// The built-in release knows only the modelled parameters, and without master.cf every transport exists.
	isUnknown := !e.snapshot.Release.IsInstalled && !parameter.IsModelled(name)
	isOfTransport := e.snapshot.MasterCF == "" && strings.HasSuffix(name, parameter.RecipientLimitSuffix)
	if e.isBuiltin(name) || isUnknown || isOfTransport || IsUserDefined(name, e.written) {
		return true
	}
	// The default of a renamed parameter refers to its previous name.
	for _, value := range e.builtin {
		if refersTo(value, name) {
			return true
		}
	}
	return false
}

// legacyDatabase matches a table such as ldap:people, whose settings are the parameters people_server_host and so on.
var legacyDatabase = regexp.MustCompile(`\b(?:ldap|memcache|mongodb|mysql|pgsql|sqlite):([\w-]+)`)

// IsUserDefined reports whether some assignments give a name a meaning, as a variable or as a setting of a database.
func IsUserDefined(name string, written []maincf.Assignment) bool {
	for _, assignment := range written {
		if refersTo(assignment.Value, name) {
			return true
		}
		for _, database := range legacyDatabase.FindAllStringSubmatch(assignment.Value, -1) {
			if strings.HasPrefix(name, database[1]) {
				return true
			}
		}
	}
	return false
}

func refersTo(value, name string) bool {
	return strings.Contains(value, name) && slices.Contains(maincf.References(value), name)
}
