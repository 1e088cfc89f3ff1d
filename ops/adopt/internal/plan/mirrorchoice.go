package plan

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/postfix/cost"
	"postraft/ops/postfix/localtarget"
)

// A use gets a mirror instead of proxy:raft: for either of two reasons:
//
//   - It is required, because some program cannot use proxymap(8) in that parameter. That is known from the configuration.
//   - It is faster, because Postfix looks up every line of a message there. That depends on the size of the table.
//
// The content can also forbid a mirror, because the agent's user owns it. The mirror of a private table is private too.
//
// Each decision is stored as its reason, which the operator sees. A use has a mirror if Use.MirrorBecause is set, and keeps its original
// table if Use.StaysBecause is set.

// chooseMirror decides which uses of a loaded table get a mirror, and says why in its notes.
func (p *Plan) chooseMirror(t *Table) {
	obstacle := p.mirrorObstacle(t)
	if obstacle != "" {
		t.dropRequiredMirror(obstacle)
	}
	if t.RaftTable == "" {
		return // All its uses required a mirror.
	}
	for _, u := range t.Uses {
		isUndecided := u.StaysBecause == "" && !u.IsMirrored()
		if isUndecided && u.Lookups > 0 {
			p.chooseByCost(t, u, obstacle)
		}
		if u.IsMirrored() {
			t.Mirror = dict.Name{Type: usage.WithAvailableType(p.Settings, t.Name).Type, Map: p.MirrorPath(t.RaftTable)}.String()
			t.addMirrorNotes(u)
		}
	}
}

// addMirrorNotes tells the operator why a use gets a mirror, and what follows from that.
func (t *Table) addMirrorNotes(u *Use) {
	note := fmt.Sprintf("a mirror in %s, because %s", u.Parameter, u.MirrorBecause)
	if u.MirrorFitsInOverride {
		note += "; smtpd(8) gets proxy:raft:"
	}
	t.AddNote(note)
	if u.IsInAliasMaps {
		t.AddNote("local(8) will run the commands in aliases as the agent's user, so let only trusted tokens change " + t.RaftTable)
	}
}

// chooseByCost gives a mirror to a use with many lookups per message, if that is faster and nothing is in the way.
func (p *Plan) chooseByCost(t *Table, u *Use, obstacle string) {
	estimate := cost.Estimate{Lookups: u.Lookups, Type: t.Source.Type, Rules: t.Source.Entries}
	keepsItsName := p.Options.Alias && u.Proxied
	canHaveMirror := obstacle == "" && p.Scanner().CanMirror(p.Settings, t.Name) && !keepsItsName
	switch {
	case !estimate.PrefersMirror():
		t.AddNote(fmt.Sprintf("proxy:raft: in %s, because %s", u.Parameter, estimate))
	case !canHaveMirror:
		why := cmp.Or(obstacle, p.WhyNoMirrors, "it cannot have one")
		t.AddNote(fmt.Sprintf("a mirror would be faster in %s, but %s: %s", u.Parameter, why, estimate))
	default:
		u.MirrorBecause = estimate.String()
	}
}

// mirrorObstacle returns why the content of a table must not go into a mirror, or "".
func (p *Plan) mirrorObstacle(t *Table) string {
	if t.IsAliasTable() && !t.chosenByName && localtarget.AnyNeedsRights(t.Source.All) {
		return fmt.Sprintf("it %s; --only %s accepts that", localtarget.Consequence, t.Name)
	}
	return ""
}

// dropRequiredMirror keeps the original table in the parameters that require a mirror. If no other use is left, it excludes the table.
func (t *Table) dropRequiredMirror(why string) {
	var notes []string
	for _, u := range t.Uses {
		if u.RequiresMirror && u.StaysBecause == "" {
			u.StaysBecause = fmt.Sprintf("%s, and it gets no mirror: %s", u.MirrorBecause, why)
			u.MirrorBecause = ""
			notes = append(notes, fmt.Sprintf("stays in %s: %s", u.Parameter, u.StaysBecause))
		}
	}
	if !slices.ContainsFunc(t.Uses, (*Use).IsMirrored) {
		t.Mirror = ""
	}
	if t.hasReplaceableUse() {
		t.Notes = append(t.Notes, notes...)
		return
	}
	t.exclude(t.Uses[0].StaysBecause, "")
}

// dropNewMirrors is for a migration by hand, which sets up no mirror. It keeps the original tables wherever they would require one, so
// that nothing is imported in vain.
func (p *Plan) dropNewMirrors() {
	p.WhyNoMirrors = "only --apply sets one up"
	p.MirrorDir = ""
	for _, t := range p.Shared() {
		t.dropRequiredMirror(p.WhyNoMirrors)
	}
}
