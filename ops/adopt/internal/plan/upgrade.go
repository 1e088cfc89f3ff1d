package plan

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/postfix/stamp"
)

// This file corrects the form in which Postfix uses a table that is already migrated. There are two forms: proxy:raft:NAME, and a mirror.
// The form can be wrong in a stored configuration from the start, or because the operator has since added the table to another parameter.
// A repeated migration corrects three cases:
//
//  1. A mirror is in a parameter that does not need one. A mirror lags behind its raft table, so smtpd(8) would reject new recipients.
//     The parameter gets proxy:raft:NAME.
//  2. proxy:raft:NAME is in a parameter whose reader cannot use proxymap(8), such as mynetworks. The parameter gets a mirror.
//  3. A cidr, regexp, pcre or texthash mirror lacks its stamp. Postfix reads such a file once per process, and a stamp is an empty
//     database whose replacement makes those processes restart (see package stamp). The parameter gets the stamp before the mirror.
//
// A mirror that the operator has set up by hand is never changed.

// planUpgrades sets Use.UpgradedName for each use that changes its form, and Table.Mirror for each mirror that the agent must write.
func (p *Plan) planUpgrades() {
	for _, t := range p.Tables {
		info, exists := p.Observed.Agent.Table(t.MigratedTo)
		if !exists {
			continue
		}
		if t.Name.Type == dict.RaftType {
			p.upgradeRaftTable(t, info.Type)
		} else if p.isManagedMirror(t) {
			p.upgradeMirror(t)
		}
	}
}

// isManagedMirror reports whether a mirror belongs to a migration: this plan sets it up, or an earlier one has recorded it.
func (p *Plan) isManagedMirror(t *Table) bool {
	isPlanned := t.Mirror != ""
	return isPlanned || p.Record.HasMirror(t.Name.String(), t.MigratedTo)
}

// upgradeMirror switches each use of a mirror to proxy:raft:NAME if that is better (case 1), or else adds a missing stamp (case 3).
func (p *Plan) upgradeMirror(t *Table) {
	t.Mirror = t.Name.String()
	for _, u := range t.Uses {
		if u.IsInExpression() {
			continue
		}
		if p.shouldUseProxy(t, u) {
			u.UpgradedName = observe.RaftPrefix + t.MigratedTo
			t.AddNote(fmt.Sprintf("becomes %s in %s, so that an outdated mirror rejects no mail", u.UpgradedName, u.Parameter))
			continue
		}
		withStamp := p.mirrorIn(t, u)
		shouldHaveStamp := withStamp != t.Mirror
		if shouldHaveStamp && stamp.IsMissing(u.Parameter.Expanded, t.Mirror) {
			u.UpgradedName = withStamp
			t.AddNote(fmt.Sprintf("gets a stamp in %s, so that its changes need no reload of Postfix", u.Parameter))
		}
	}
}

// shouldUseProxy reports whether proxy:raft:NAME should replace a mirror in the parameter of a use.
func (p *Plan) shouldUseProxy(mirror *Table, u *Use) bool {
	if u.MirrorFitsInOverride {
		return true // The one program that needs the mirror gets it through an override.
	}
	wasSetByMigration := p.Record.OriginalIn(u.Parameter.String(), mirror.MigratedTo) != ""
	needsFile := u.RequiresMirror || u.StaysBecause != ""
	isLookedUpOften := u.Lookups > 0
	return wasSetByMigration && !needsFile && !isLookedUpOften
}

// upgradeRaftTable gives a mirror to the uses of proxy:raft:NAME that require one (case 2), or warns if there can be none.
func (p *Plan) upgradeRaftTable(t *Table, raftType string) {
	uses := slices.DeleteFunc(slices.Clone(t.Uses), func(u *Use) bool { return !u.RequiresMirror })
	if len(uses) == 0 {
		return
	}
	t.Mirror = p.presentMirror(t.MigratedTo)
	if t.Mirror == "" {
		t.Mirror = p.newMirror(t.MigratedTo, raftType)
	}

	for _, u := range uses {
		if t.Mirror == "" {
			why := cmp.Or(p.WhyNoMirrors, "the agent cannot write its type")
			t.AddAdvice(fmt.Sprintf("should not be in %s: %s; it needs a mirror, but %s", u.Parameter, u.StaysBecause, why))
		} else if !u.MirrorFitsInOverride {
			u.UpgradedName = p.mirrorIn(t, u)
			t.AddNote(fmt.Sprintf("becomes a mirror in %s: %s", u.Parameter, u.StaysBecause))
		}
	}
}

// presentMirror returns the type:path of a raft table's mirror, if the record or the configuration names one, and otherwise "".
func (p *Plan) presentMirror(raftTable string) string {
	if mirror := p.RecordedMirror(raftTable); mirror != "" {
		return mirror
	}
	for _, t := range p.Tables {
		if t.MigratedTo == raftTable && t.Name.Type != dict.RaftType {
			return t.Name.String()
		}
	}
	return ""
}

// newMirror returns the type:path for the first mirror of a raft table. It returns "" if the agent cannot be given mirrors.
func (p *Plan) newMirror(raftTable, raftType string) string {
	mirror := dict.Name{Type: raftType, Map: p.MirrorPath(raftTable)}
	if !dict.IsPattern(raftType) {
		mirror.Type = p.Settings.DatabaseType()
	}
	if !p.Scanner().CanMirror(p.Settings, mirror) {
		return ""
	}
	return usage.WithAvailableType(p.Settings, mirror).String()
}

// addUpgrades gives the upgraded uses their new names. It also has the other raft tables approved in proxy_read_maps or
// proxy_write_maps, which may lack them on a relay that was set up from a template.
func (b *builder) addUpgrades() {
	for _, t := range b.plan.Tables {
		for _, u := range t.Uses {
			if u.UpgradedName != "" {
				b.rename(u, u.UpgradedName)
			} else if t.Name.Type == dict.RaftType {
				b.wanted.Proxied.Add(u.ApprovalParam(), observe.RaftPrefix+t.MigratedTo)
			}
		}
	}
}
