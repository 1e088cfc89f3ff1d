package plan

// smtpd(8) must restart when a list of domains changes, and a raft table does not make it do so. So a migration that gives postraft such a
// list adds the restart stamp (package stamp):
//
//	before   smtpd_restriction_classes = insiders
//	after    smtpd_restriction_classes = postraft_restart, insiders
//	         postraft_restart = check_client_access hash:/var/lib/postraft-mirrors/postraft.defer.stamp
//
// A service that overrides the classes in master.cf gets the class there too. A revert finds both by their name, so the record of the
// migration need not list them.

import (
	"cmp"
	"maps"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/stamp"
)

const reasonForRestartStamp = "the restriction class " + stamp.RestartClass + " makes smtpd(8) restart when a list of domains changes, " +
	"as it does with files; nothing uses that class"

// addRestartStamp returns edits plus those that make every smtpd(8) open the restart stamp. It does not modify edits. Like
// addDeferLookups, it must follow the steps that add tables to the plan.
func (b *builder) addRestartStamp(settings *observe.Settings, edits parameterEdits) parameterEdits {
	name, isPossible := chooseRestartStamp(settings, b.plan.restartStampDir())
	if !isPossible || !b.servesDomains() {
		return edits
	}
	b.wanted.RestartStamp = name

	added := parameterEdits{}
	definition := settings.Parameter(stamp.RestartClass)
	if present, _ := stamp.InRestartDefinition(definition.Expanded); present != name {
		added[definition] = stamp.RestartDefinition(name)
	}
	for _, view := range smtpdViews(settings) {
		classes := view.parameter(stamp.ClassesParameter)
		if classes != nil && !stamp.HasRestartClass(view.expandedValue(stamp.ClassesParameter, edits)) {
			added[classes] = withRestartClass(classes, valueAfterEdits(classes, edits))
		}
	}
	if len(added) > 0 {
		b.wanted.AddsRestartStamp = true
		b.wanted.Reasons = append(b.wanted.Reasons, reasonForRestartStamp)
	}
	allEdits := parameterEdits{}
	maps.Copy(allEdits, edits)
	maps.Copy(allEdits, added)
	return allEdits
}

// dropUnneededRestartStamp removes the stamp from the wanted values if postraft no longer serves a list of domains, as after --watch.
func (b *builder) dropUnneededRestartStamp() {
	name, isNamed := stamp.InRestartDefinition(b.plan.Settings.Value(stamp.RestartClass))
	if !isNamed || b.servesDomains() {
		return
	}
	b.wanted.ObsoleteRestartStamps = []string{name.Map}
	delete(b.wanted.Values, stamp.RestartClass)
	for parameter, value := range b.wanted.Values {
		b.wanted.Values[parameter] = stamp.WithoutRestartClass(value)
	}
}

// restartStampDir returns the directory for a new restart stamp. The stamp needs no setting, so a relay without mirrors gets it too.
func (p *Plan) restartStampDir() string {
	return cmp.Or(p.MirrorDir, p.Observed.Agent.MirrorDir())
}

// chooseRestartStamp returns the stamp that main.cf names, or else a new one in dir. It gets the site's usual type of database if it is
// new, or if Postfix no longer supports its type. isPossible is false if main.cf cannot name any stamp.
func chooseRestartStamp(settings *observe.Settings, dir string) (name dict.Name, isPossible bool) {
	name, isNamed := stamp.InRestartDefinition(settings.Value(stamp.RestartClass))
	if isNamed && !settings.LacksType(name.Type) {
		return name, true
	}
	if !isNamed {
		name.Map = stamp.RestartPath(dir, settings.InstanceSuffix())
	}
	name.Type = stamp.Type(settings.Value("default_database_type"), settings.Types)
	return name, name.Type != "" && observe.IsPlain(dir) && !strings.Contains(dir, ",")
}

// withRestartClass returns the unexpanded list of a parameter with the restart class at its head.
func withRestartClass(parameter *observe.Parameter, classes string) string {
	if classes == "" {
		return stamp.RestartClass
	}
	return prependToList(parameter, stamp.RestartClass, classes)
}

// restartStampPaths returns the paths, without the suffix of their type, at which the instance may have had a restart stamp. The default
// is among them, because an interrupted revert may have removed the stamp from main.cf already.
func (r *Revert) restartStampPaths() []string {
	settings := r.Observed.Settings
	paths := []string{stamp.RestartPath(r.Observed.Agent.MirrorDir(), settings.InstanceSuffix())}
	if name, isNamed := stamp.InRestartDefinition(settings.Value(stamp.RestartClass)); isNamed {
		paths = append(paths, name.Map)
	}
	return paths
}
