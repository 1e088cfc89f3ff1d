package adopt

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/internal/postfix/lagfilter"
)

// Configuration management restores main.cf and master.cf from its templates at the next run. This file recognizes such files, and
// says which lines their templates need.

// managedMark matches a comment with which a tool claims a file.
var managedMark = regexp.MustCompile(`(?im)^[ \t]*#.*(` +
	`\b(puppet|ansible|chef|salt|saltstack|cfengine|ispconfig|plesk)(\b|_)|` +
	`\b(is|file) (centrally )?(managed|generated)|(managed|generated) by|auto-?generated|automatically generated|` +
	`(do not|don't) (edit|modify)|be overwritten).*`)

// managedWarnings returns a warning for each file that a change edits although it is marked as managed.
func (p *Plan) managedWarnings(c change) []string {
	d := p.draftOf(c)
	var warnings []string
	check := func(name string, before, after []byte) {
		mark := managedMark.Find(before)
		if mark != nil && !bytes.Equal(before, after) {
			warnings = append(warnings, fmt.Sprintf("%s is marked as managed by another tool (%q), which will undo this change "+
				"unless its template gets it too", p.actual.file(name), bytes.TrimSpace(mark)))
		}
	}
	check("main.cf", p.actual.mainCF, d.main.Bytes())
	check("master.cf", p.actual.masterCF, d.master.Bytes())
	return warnings
}

// draftOf returns the files as they are after a change.
func (p *Plan) draftOf(c change) *draft {
	d := p.actual.newDraft(c.record)
	d.apply(slices.Concat(p.actual.cleanUp, c.connect, c.tables, c.disconnect))
	return d
}

// TemplateLines returns the parameters and services that the migration has set, in these steps or earlier, as main.cf and master.cf
// have them afterwards. A comment names the file above each part. The plan's settings must come from ReadInstance.
func (p *Plan) TemplateLines(steps *Steps) []string {
	if steps.change.record == nil {
		return nil
	}
	d := p.draftOf(steps.change)
	params := map[string]bool{}
	services := map[string]bool{}
	for _, name := range p.migratedPlaces(steps.change) {
		if place := newPlace(name, ""); place.Service == "" {
			params[name] = true
		} else {
			services[place.Service] = true
		}
	}
	for _, name := range p.actual.proxymapServices() {
		front := service{fields: d.master.Command(name + "/unix")}
		services[name+"/unix"] = true
		services[front.option("--passthrough")+"/unix"] = true
	}

	excerpts := []string{"# main.cf"}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		excerpts = append(excerpts, d.main.Excerpt(name))
	}
	excerpts = append(excerpts, "# master.cf")
	for _, name := range slices.Sorted(maps.Keys(services)) {
		excerpts = append(excerpts, d.master.Excerpt(name))
	}
	return strings.FieldsFunc(strings.Join(excerpts, "\n"), func(r rune) bool { return r == '\r' || r == '\n' })
}

// migratedPlaces returns the names of the places that a change or an earlier one has set. Some may be repeated.
func (p *Plan) migratedPlaces(c change) []string {
	var names []string
	for _, e := range c.tables {
		names = append(names, e.target)
	}
	for _, x := range c.record.Active() {
		names = append(names, x.Place)
	}
	for _, a := range c.record.Assignments {
		names = append(names, a.Place)
	}
	for _, place := range p.actual.places {
		if p.dependsOnAgent(place) {
			names = append(names, place.String())
		}
	}
	return names
}

// dependsOnAgent reports whether a place names a raft table, a mirror or the filter for a lagging mirror. The record lacks the places
// that were set by hand.
func (p *Plan) dependsOnAgent(place *Place) bool {
	for _, m := range p.Options.Mirrors {
		if strings.Contains(place.raw, m.Target) {
			return true
		}
	}
	return strings.Contains(place.raw, raftPrefix) || strings.Contains(place.raw, lagfilter.FileName)
}

// addTemplate adds the warnings about managed files to the steps, and with them the lines for the templates.
func (p *Plan) addTemplate(s *Steps) {
	if warnings := p.managedWarnings(s.change); len(warnings) > 0 {
		s.Warnings = append(s.Warnings, warnings...)
		s.Template = p.TemplateLines(s)
	}
}
