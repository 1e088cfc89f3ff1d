package plan

import (
	"cmp"
	"fmt"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/stamp"
)

// A table that is already migrated may be in the wrong form, because version 1.2 chose the forms differently, or because the operator
// has since added it to another parameter. A repeated migration corrects three such cases:
//
//  1. A mirror is in a place that does not need one. A mirror lags behind its raft table, so smtpd(8) would reject new recipients.
//     The place gets proxy:raft:NAME.
//  2. proxy:raft:NAME is in a place whose reader cannot use proxymap(8), such as mynetworks. The place gets a mirror.
//  3. A cidr, regexp, pcre or texthash mirror lacks its stamp. Postfix reads such a file once per process, and a stamp is an empty
//     database whose replacement makes those processes restart (see package stamp). The place gets the stamp before the mirror.
//
// A mirror that the operator has set up by hand is never changed.

// planUpgrades sets Use.UpgradedName, and if necessary Table.Mirror, for the raft tables and mirrors that Postfix already uses.
func (p *Plan) planUpgrades() {
	for _, t := range p.Tables {
		raftTable, exists := p.Observed.Agent.Table(t.MigratedTo)
		if !exists {
			continue
		}
		isManagedMirror := t.Mirror != "" || p.Record.HasMirror(t.Name.String(), t.MigratedTo)
		if t.Name.Type == dict.RaftType {
			p.upgradeRaftTable(t, raftTable.Type)
		} else if isManagedMirror {
			p.upgradeMirror(t)
		}
	}
}

// upgradeMirror handles cases 1 and 3.
func (p *Plan) upgradeMirror(t *Table) {
	t.Mirror = t.Name.String()
	for _, u := range t.Uses {
		if u.mention == nil {
			continue // An expression yields the name, so there is no text to replace.
		}
		if p.canUseProxy(t, u) {
			u.UpgradedName = observe.RaftPrefix + t.MigratedTo
			t.AddNote(fmt.Sprintf("becomes %s in %s, so that an outdated mirror rejects no mail", u.UpgradedName, u.Place))
			continue
		}
		withStamp := p.mirrorIn(t, u)
		if withStamp != t.Mirror && stamp.IsMissing(u.Place.Expanded, t.Mirror) {
			u.UpgradedName = withStamp
			t.AddNote(fmt.Sprintf("gets a stamp in %s, so that its changes need no reload of Postfix", u.Place))
		}
	}
}

// canUseProxy reports whether proxy:raft:NAME should replace a mirror in the place of a use.
func (p *Plan) canUseProxy(mirror *Table, u *Use) bool {
	if u.MirrorFitsInOverride {
		return true // The one program that needs the mirror gets it through an override.
	}
	wasSetByMigration := p.Record.OriginalIn(u.Place.String(), mirror.MigratedTo) != ""
	needsFile := u.requiresMirror || u.StaysBecause != ""
	isLookedUpOften := u.lookups > 0
	return wasSetByMigration && !needsFile && !isLookedUpOften
}

// upgradeRaftTable handles case 2.
func (p *Plan) upgradeRaftTable(t *Table, raftType string) {
	for _, u := range t.Uses {
		if !u.requiresMirror {
			continue
		}
		t.Mirror = p.presentMirror(t.MigratedTo)
		if t.Mirror == "" {
			t.Mirror = p.newMirror(t.MigratedTo, raftType)
		}
		if t.Mirror == "" {
			why := cmp.Or(p.whyNoMirrors, "its original is private")
			t.AddNote(fmt.Sprintf("should not be in %s: %s; it needs a mirror, but %s", u.Place, u.StaysBecause, why))
			continue
		}
		if !u.MirrorFitsInOverride {
			u.UpgradedName = p.mirrorIn(t, u)
			t.AddNote(fmt.Sprintf("becomes a mirror in %s: %s", u.Place, u.StaysBecause))
		}
	}
}

// presentMirror returns the type:path of a raft table's mirror, if the record or the configuration names one, and otherwise "".
func (p *Plan) presentMirror(raft string) string {
	if target := p.recordedMirror(raft); target != "" {
		return target
	}
	for _, t := range p.Tables {
		if t.MigratedTo == raft && t.Name.Type != dict.RaftType {
			return t.Name.String()
		}
	}
	return ""
}

// newMirror returns the type:path for the first mirror of a raft table, or "" if it cannot have one.
func (p *Plan) newMirror(raft, raftType string) string {
	target := dict.Name{Type: raftType, Map: p.mirrorPath(raft)}
	if !dict.IsPattern(raftType) {
		target.Type = p.Baseline.DatabaseType()
	}
	if !p.canMirror(target) || p.hasPrivateOriginal(raft) {
		return ""
	}
	return withAvailableType(p.Baseline, target).String()
}

// hasPrivateOriginal reports whether a raft table came from a file that other users cannot read. A mirror would reveal its entries.
func (p *Plan) hasPrivateOriginal(raft string) bool {
	original, _ := p.Baseline.Expand(p.Record.OriginalInAnyPlace("", raft))
	name, err := dict.ParseName(dict.TrimProxy(original))
	if err != nil {
		return false
	}
	return whyUnreadable(name.Map, p.Baseline.Dir()) != ""
}

// addUpgrades gives the upgraded uses their new names. The raft tables that keep their names may lack an approval, for example on
// a relay that was set up from a template.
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
