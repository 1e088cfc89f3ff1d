package adopt

// This file revises the tables that an earlier run has migrated, so that each place ends up as a first migration would leave it today.
// That upgrades a relay of version 1.2.0, and follows later edits of main.cf. There are three revisions:
//
//   - A mirror becomes proxy:raft: where smtpd(8) reads it, as in virtual_mailbox_maps.
//   - proxy:raft: becomes a mirror where a command opens it, as in mynetworks.
//   - A mirror gets its stamp.
//
// A mirror that the operator has set up by hand stays as it is.

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/postfix/stamp"
)

// reviseMigrated sets Table.Mirror and Use.revised for the raft tables and mirrors that Postfix already uses.
func (p *Plan) reviseMigrated(raftTables []fsm.TableInfo) {
	for _, t := range p.Tables {
		i := slices.IndexFunc(raftTables, func(info fsm.TableInfo) bool { return info.Name == t.serves })
		switch {
		case i < 0:
			continue
		case t.Name.Type == dict.RaftType:
			p.reviseRaftTable(t, raftTables[i].Type)
		case t.Mirror != "" || p.record.HasMirror(t.Name.String(), t.serves):
			p.reviseMirror(t)
		}
	}
}

// reviseMirror revises the uses of a table that is a mirror.
func (p *Plan) reviseMirror(t *Table) {
	t.Mirror = t.Name.String()
	for _, u := range t.Uses {
		if u.mention == nil {
			continue
		}
		wasMigrated := p.record.Original(u.Place.String(), t.serves) != ""
		isNeedless := wasMigrated && !u.requiresMirror && u.lookups == 0 && u.StaysBecause == ""
		switch stamped := p.mirrorIn(t, u); {
		case u.HasOwnList || isNeedless:
			u.revised = raftPrefix + t.serves
			t.addNote(fmt.Sprintf("becomes %s in %s, so that an outdated mirror rejects no mail", u.revised, u.Place))
		case stamped != t.Mirror && stamp.IsMissing(u.Place.expanded, t.Mirror):
			u.revised = stamped
			t.addNote(fmt.Sprintf("gets a stamp in %s, so that its changes need no reload of Postfix", u.Place))
		}
	}
}

// reviseRaftTable gives a mirror to the uses of proxy:raft: that require one.
func (p *Plan) reviseRaftTable(t *Table, raftType string) {
	for _, u := range t.Uses {
		if !u.requiresMirror {
			continue
		}
		t.Mirror = cmp.Or(p.presentMirror(t.serves), p.newMirror(t.serves, raftType))
		switch {
		case t.Mirror == "":
			why := cmp.Or(p.whyNoMirrors, "its original is private")
			t.addNote(fmt.Sprintf("should not be in %s: %s; it needs a mirror, but %s", u.Place, u.StaysBecause, why))
		case !u.HasOwnList:
			u.revised = p.mirrorIn(t, u)
			t.addNote(fmt.Sprintf("becomes a mirror in %s: %s", u.Place, u.StaysBecause))
		}
	}
}

// presentMirror returns the mirror of a raft table that the record or the configuration names, or "".
func (p *Plan) presentMirror(raft string) string {
	if target := p.recordedMirror(raft); target != "" {
		return target
	}
	for _, t := range p.Tables {
		if t.serves == raft && t.Name.Type != dict.RaftType {
			return t.Name.String()
		}
	}
	return ""
}

// newMirror returns the type:path for the first mirror of a raft table, or "" if it cannot have one.
func (p *Plan) newMirror(raft, raftType string) string {
	target := dict.Name{Type: raftType, Map: p.mirrorPath(raft)}
	if !dict.IsPattern(raftType) {
		target.Type = p.Settings.Value("default_database_type")
	}
	if !p.canMirror(target) || p.wasPrivate(raft) {
		return ""
	}
	return p.Settings.usable(target).String()
}

// wasPrivate reports whether other users cannot read the original of a raft table. All users can read a mirror.
func (p *Plan) wasPrivate(raft string) bool {
	original, _ := p.Settings.expand(p.record.AnyOriginal("", raft))
	name, err := dict.ParseName(dict.TrimProxy(original))
	if err != nil {
		return false
	}
	info, err := os.Stat(name.Map)
	return err == nil && info.Mode().Perm()&0o004 == 0
}

// isRevised reports whether one of the uses of a table gets another name.
func (t *Table) isRevised() bool {
	return slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.revised != "" })
}

// renameRevised gives the revised uses their new names.
func (e *editor) renameRevised() {
	for _, t := range e.plan.Tables {
		for _, u := range t.Uses {
			if u.revised != "" {
				e.rename(u, u.revised)
			}
		}
	}
}
