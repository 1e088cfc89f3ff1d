package postfix

// This file decides which parameters an instance has, and expands the references in their values. Given
//
//	dir = /etc/postfix
//	virtual_alias_maps = hash:$dir/virtual
//	virtual_alais_maps = hash:$dir/old
//
// the result has virtual_alias_maps, which Postfix defines, and dir, which another value refers to. Like postconf(1), it leaves out the
// misspelt third parameter, which nothing reads, so that its table does not count as being in use.
//
// A parameter is modelled if postraft's trace of a message depends on it (package parameter).

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/parameter"
)

// hostParameters are the parameters whose defaults depend on the instance and its host, so that package maincf supplies them.
var hostParameters = []string{"config_directory", "myhostname", "mydomain", "mynetworks"}

// An evaluator expands the parameters of one snapshot. It records what it has to assume in that snapshot.
type evaluator struct {
	snapshot *Snapshot
	builtin  map[string]string   // the unexpanded defaults of the Postfix release, and of the parameters that master.cf's services add
	expander maincf.Defaults     // applies assignments on top of builtin and hostParameters
	written  []maincf.Assignment // the effective assignments in main.cf and master.cf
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
	e.expander, err = maincf.NewDefaults(dir, e.builtin)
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

// expandService returns the parameters that differ for a service with "-o name=value" options. It expands all parameters again, because
// any of them may refer to an option.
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

// expandAll returns the expanded value of every parameter that exists after some assignments.
func (e evaluator) expandAll(assignments []maincf.Assignment) (map[string]string, error) {
	parameters, err := e.expander.With(assignments)
	if err != nil {
		return nil, err
	}
	// The assigned parameters come first, so that an error names the assignment at fault and not a default that refers to it.
	values, err := e.expandAssigned(parameters, effective(assignments))
	if err != nil {
		return nil, err
	}
	// This adds the parameters that keep their default. For one that is assigned, it yields the same value again.
	for _, name := range slices.Concat(hostParameters, slices.Sorted(maps.Keys(e.builtin))) {
		expansion, err := parameters.Expand(name)
		if err != nil {
			return nil, err
		}
		values[name] = expansion.Text
	}
	return values, nil
}

// expandAssigned returns the expanded values of those assigned parameters that Postfix may read.
func (e evaluator) expandAssigned(parameters *maincf.Parameters, assignments []maincf.Assignment) (map[string]string, error) {
	// Each name in smtpd_restriction_classes becomes a parameter.
	classList, err := parameters.Expand("smtpd_restriction_classes")
	if err != nil {
		return nil, err
	}
	classes := dict.Words(classList.Text)

	values := make(map[string]string, len(e.builtin))
	for _, assignment := range assignments {
		name := assignment.Name
		isClass := slices.Contains(classes, name)
		if !isClass && !e.mayBeRead(name) {
			continue
		}
		affectsTraces := isClass || parameter.IsModelled(name)
		expansion, err := parameters.Expand(name)
		if err != nil {
			if affectsTraces || e.isBuiltin(name) {
				return nil, err
			}
			// Postfix expands a user-defined parameter only where it is used, and the error shows there.
			e.snapshot.assume("Postfix does not use %s, which cannot be expanded (%v).", name, err)
		}
		if affectsTraces {
			e.noteUndefined(expansion.Undefined, assignments)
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

// isBuiltin reports whether Postfix itself defines a parameter.
func (e evaluator) isBuiltin(name string) bool {
	_, hasDefault := e.builtin[name]
	return hasDefault || slices.Contains(hostParameters, name)
}

// mayBeRead reports whether Postfix may read an assigned parameter that is not a restriction class (postconf_user.c). Where the snapshot
// lacks the facts to tell, it returns true.
func (e evaluator) mayBeRead(name string) bool {
	if e.isBuiltin(name) || IsUserDefined(name, e.written) {
		return true
	}
	// Without an installed Postfix, builtin has only the modelled parameters. Any other name may be a real one.
	if !e.snapshot.Release.IsInstalled && !parameter.IsModelled(name) {
		return true
	}
	// Each transport has a parameter such as smtp_destination_recipient_limit. Without master.cf, the transports are not known.
	if e.snapshot.MasterCF == "" && strings.HasSuffix(name, parameter.RecipientLimitSuffix) {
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

// refersTo reports whether a value has a reference such as $name or ${name}.
func refersTo(value, name string) bool {
	return strings.Contains(value, name) && slices.Contains(maincf.References(value), name)
}
