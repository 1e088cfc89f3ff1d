package diff

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/postfix/stamp"
)

// Configuration management restores main.cf and master.cf from its templates at the next run. This file recognizes such files, and
// says which lines their templates need.

// managedMark matches a comment with which a tool claims a file.
var managedMark = regexp.MustCompile(`(?im)^[ \t]*#.*(` +
	`\b(puppet|ansible|chef|salt|saltstack|cfengine|ispconfig|plesk)(\b|_)|` +
	`\b(is|file) (centrally )?(managed|generated)|(managed|generated) by|auto-?generated|automatically generated|` +
	`(do not|don't) (edit|modify)|be overwritten).*`)

// managedWarnings returns a warning for each file that a change edits although it is marked as managed.
func managedWarnings(observed *observe.Settings, c *Change) []string {
	d := c.finalDraft(observed)
	var warnings []string
	check := func(name string, before, after []byte) {
		mark := managedMark.Find(before)
		if mark != nil && !bytes.Equal(before, after) {
			warnings = append(warnings, fmt.Sprintf("%s is marked as managed by another tool (%q), which will undo this change "+
				"unless its template gets it too", observed.Path(name), bytes.TrimSpace(mark)))
		}
	}
	check("main.cf", observed.MainCF, d.main.Bytes())
	check("master.cf", observed.MasterCF, d.master.Bytes())
	return warnings
}

// finalDraft returns the files as they are after the change.
func (c *Change) finalDraft(observed *observe.Settings) *draft {
	d := newDraft(observed, c.Record)
	d.apply(slices.Concat(cleanUpEdits(observed), c.AllEdits()))
	return d
}

// TemplateLines returns the parameters and services that the migration has set, in these steps or earlier, as main.cf and master.cf
// have them afterwards:
//
//	# main.cf
//	virtual_alias_maps = proxy:raft:virtual
//	# master.cf
//	proxymap unix - - n - 1 postraft_proxymap ...
//
// The observed settings must come from observe.ReadInstance, because only those include the texts of the files.
func TemplateLines(base *baseline.Baseline, steps *Steps) []string {
	if steps.Edits == nil {
		return nil
	}
	final := steps.Edits.finalDraft(base.Observed.Settings)
	var params []string
	services := final.proxymapServices(base.Observed.Settings)
	for _, name := range migratedParameters(base, steps.Edits) {
		if parameter := observe.NewParameter(name, ""); parameter.Service == "" {
			params = append(params, name)
		} else {
			services = append(services, parameter.Service)
		}
	}

	lines := []string{"# main.cf"}
	for _, name := range sortedSet(params) {
		lines = append(lines, nonEmptyLines(final.main.Excerpt(name))...)
	}
	lines = append(lines, "# master.cf")
	for _, name := range sortedSet(services) {
		lines = append(lines, nonEmptyLines(final.master.Excerpt(name))...)
	}
	return lines
}

// proxymapServices returns the name/type of both proxymap services of a draft, and of the services to which they pass requests through.
func (d *draft) proxymapServices(observed *observe.Settings) []string {
	var services []string
	for _, name := range observed.ProxymapServices() {
		services = append(services, unixService(name))
		command := observe.Service{Fields: d.master.Command(unixService(name))} // Option needs no other columns.
		if passthrough := command.Option("--passthrough"); passthrough != "" {
			services = append(services, unixService(passthrough))
		}
	}
	return services
}

func sortedSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func nonEmptyLines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\r' || r == '\n' })
}

// migratedParameters returns the names of the parameters that a change or an earlier one has set. Some may be repeated.
func migratedParameters(base *baseline.Baseline, c *Change) []string {
	var names []string
	for _, edit := range c.Tables {
		names = append(names, edit.Target)
	}

	// The record has the parameters of earlier runs: those whose tables were replaced, and those that got a derived value.
	for _, replacement := range c.Record.ActiveReplacements() {
		names = append(names, replacement.Parameter)
	}
	for _, assignment := range c.Record.Assignments {
		names = append(names, assignment.Parameter)
	}
	// The defer_unauth_destination of an earlier release stays until the host can answer the defer lookup.
	for _, deferral := range c.Record.Deferrals {
		names = append(names, deferral.Parameter)
	}

	for _, parameter := range base.Observed.Settings.Parameters {
		if dependsOnAgent(base, parameter) {
			names = append(names, parameter.String())
		}
	}
	return names
}

// dependsOnAgent reports whether a parameter names a raft table, a mirror, the filter for a lagging mirror or the restart stamp. The record
// lacks the parameters that were set by hand.
func dependsOnAgent(base *baseline.Baseline, parameter *observe.Parameter) bool {
	if parameter.Name == stamp.RestartClass || stamp.HasRestartClass(parameter.Raw) {
		return true
	}
	namesMirror := slices.ContainsFunc(base.Mirrors, func(m api.MirrorState) bool { return strings.Contains(parameter.Raw, m.Target) })
	return namesMirror || strings.Contains(parameter.Raw, observe.RaftPrefix) || strings.Contains(parameter.Raw, lagfilter.FileName)
}
