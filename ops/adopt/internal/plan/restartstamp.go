package plan

// smtpd(8) must restart when a list of domains changes. It does so when one of its database files is replaced, but a raft table is no file.
// So a migration that moves such a list to postraft adds the restart stamp: a dummy database that smtpd opens for an unused restriction
// class, and that the agent replaces (package stamp).
//
//	before   smtpd_restriction_classes = insiders
//	after    smtpd_restriction_classes = postraft_restart, insiders
//	         postraft_restart = check_client_access hash:/var/lib/postraft-mirrors/postraft.defer.stamp
//
// A service that overrides the classes in master.cf gets the class there too. A revert finds the class and its definition by their name,
// so the record of the migration need not list them.
//
// Invariant: the site's own classes are kept, and a second migration makes no edit.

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

// addRestartStamp returns edits plus those that make every smtpd(8) open the restart stamp, and records the stamp in b.wanted. It does not
// modify edits. The plan must have all its tables already, because they decide whether postraft serves a list of domains.
func (b *builder) addRestartStamp(settings *observe.Settings, edits parameterEdits) parameterEdits {
	name, isPossible := chooseRestartStamp(settings, b.plan.restartStampDir())
	if !isPossible || !b.servesDomains() {
		return edits
	}
	stampEdits := restartStampEdits(settings, name, edits)

	b.wanted.RestartStamp = name
	if len(stampEdits) > 0 {
		b.wanted.AddsRestartStamp = true
		b.wanted.Reasons = append(b.wanted.Reasons, reasonForRestartStamp)
	}

	allEdits := parameterEdits{}
	maps.Copy(allEdits, edits)
	maps.Copy(allEdits, stampEdits)
	return allEdits
}

// restartStampEdits returns the edits that define the restart class, and add it to the classes of each smtpd(8). They build on
// earlierEdits. The result is empty if the configuration has the stamp already.
func restartStampEdits(settings *observe.Settings, name dict.Name, earlierEdits parameterEdits) parameterEdits {
	edits := parameterEdits{}
	definition := settings.Parameter(stamp.RestartClass)
	if present, _ := stamp.InRestartDefinition(definition.Expanded); present != name {
		edits[definition] = stamp.RestartDefinition(name)
	}
	for _, smtpd := range smtpdViews(settings) {
		classes := smtpd.parameter(stamp.ClassesParameter)
		if classes != nil && !stamp.HasRestartClass(smtpd.expandedValue(stamp.ClassesParameter, earlierEdits)) {
			edits[classes] = withRestartClass(classes, valueAfterEdits(classes, earlierEdits))
		}
	}
	return edits
}

// dropUnneededRestartStamp removes the stamp from b.wanted if postraft no longer serves a list of domains, as after --watch.
func (b *builder) dropUnneededRestartStamp() {
	name, isConfigured := stamp.InRestartDefinition(b.plan.Settings.Value(stamp.RestartClass))
	if !isConfigured || b.servesDomains() {
		return
	}
	b.wanted.ObsoleteRestartStamps = []string{name.Map}
	b.wanted.Values = withoutRestartStamp(b.wanted.Values)
}

// withoutRestartStamp returns the values of some parameters, by name, without the restart class and its definition.
func withoutRestartStamp(values map[string]string) map[string]string {
	remaining := maps.Clone(values)
	delete(remaining, stamp.RestartClass)
	for parameter, value := range remaining {
		remaining[parameter] = stamp.WithoutRestartClass(value)
	}
	return remaining
}

// restartStampDir returns the directory for a new restart stamp. The stamp needs no setting, so a relay without mirrors gets it too.
func (p *Plan) restartStampDir() string {
	return cmp.Or(p.MirrorDir, p.Observed.Agent.MirrorDir())
}

// chooseRestartStamp returns the stamp that main.cf names, or else a new one in dir. It gets the site's usual type of database if it is
// new, or if Postfix no longer supports its type. isPossible is false if main.cf cannot name any stamp.
func chooseRestartStamp(settings *observe.Settings, dir string) (name dict.Name, isPossible bool) {
	name, isConfigured := stamp.InRestartDefinition(settings.Value(stamp.RestartClass))
	if isConfigured && !settings.LacksType(name.Type) {
		return name, true
	}
	if !isConfigured {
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
	if name, isConfigured := stamp.InRestartDefinition(settings.Value(stamp.RestartClass)); isConfigured {
		paths = append(paths, name.Map)
	}
	return paths
}
