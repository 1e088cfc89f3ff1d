package adopt

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cost"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/mirror"
)

// This file decides which uses of a table get a mirror instead of proxy:raft:. A mirror is either required, because Postfix
// cannot use proxymap(8) in that place, or chosen because it is faster.

// mirrorPath returns the text file of a raft table's mirror. Each Postfix instance has its own, so that they can leave one by one.
func (p *Plan) mirrorPath(raft string) string {
	return filepath.Join(p.Options.MirrorDir, raft+p.Settings.instanceSuffix())
}

// instanceSuffix is empty for the default instance of Postfix.
func (s *Settings) instanceSuffix() string {
	dir := s.params["config_directory"]
	if dir == nil || s.dir() == cmp.Or(dir.standard, s.dir()) {
		return ""
	}
	return "@" + strings.NewReplacer(" ", "_", ",", "_", "$", "_").Replace(filepath.Base(s.dir()))
}

// canMirror reports whether the agent could write a table like this one.
func (p *Plan) canMirror(name dict.Name) bool {
	return p.Options.MirrorDir != "" && mirror.CheckTarget(p.Settings.usable(name)) == nil
}

// excludeMirror excludes a table that already is a mirror, and reports whether it did.
func (p *Plan) excludeMirror(t *Table) bool {
	for _, m := range p.Options.Mirrors {
		// Only --apply knows both forms. Otherwise an operator may want to replace a mirror that was set up by hand.
		if m.Target == t.Name.String() && (p.Options.Apply || p.record.HasMirror(m.Target, m.Table)) {
			t.exclude("already a mirror of the raft table "+m.Table, "")
			t.serves = m.Table
			return true
		}
	}

	if raft, isRecorded := p.record.Mirrors[t.Name.String()]; isRecorded {
		t.exclude("a mirror of the raft table "+raft+", whose setting --apply restores", "")
		t.serves = raft
		t.Mirror = t.Name.String()
		return true
	}

	// The main.cf of a new relay may be a copy from one that has been migrated.
	raft := strings.TrimSuffix(filepath.Base(t.Name.Map), p.Settings.instanceSuffix())
	if stamp.Is(t.Name.String()) || !p.canMirror(t.Name) || p.mirrorPath(raft) != t.Name.Map || dict.CheckTableName(raft) != nil {
		return false
	}
	if _, err := os.Stat(t.Name.Map); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	t.exclude("the agent will write it, as a mirror of the raft table "+raft, "")
	t.serves = raft
	t.Mirror = t.Name.String()
	return true
}

// chooseForm decides about the mirror of a loaded table, and says why in its notes.
func (p *Plan) chooseForm(t *Table) {
	obstacle := p.mirrorObstacle(t)
	if obstacle != "" {
		t.dropRequiredMirror(obstacle)
	}
	if t.Raft == "" {
		return
	}
	for _, u := range t.Uses {
		if u.lookups > 0 && u.StaysBecause == "" && u.MirrorBecause == "" {
			p.chooseByCost(t, u, obstacle)
		}
		if u.isMirrored() {
			t.Mirror = dict.Name{Type: p.Settings.usable(t.Name).Type, Map: p.mirrorPath(t.Raft)}.String()
			note := fmt.Sprintf("a mirror in %s, because %s", u.Place, u.MirrorBecause)
			if u.HasOwnList {
				note += "; smtpd(8) gets proxy:raft:"
			}
			t.addNote(note)
		}
		if u.isMirrored() && u.isAliasTable {
			t.addNote("local(8) will run the commands in aliases as the agent's user, so let only trusted tokens change " + t.Raft)
		}
	}
}

func (p *Plan) chooseByCost(t *Table, u *Use, obstacle string) {
	estimate := cost.Estimate{Lookups: u.lookups, Type: t.Source.Type, Rules: t.Source.Entries}
	switch {
	case !estimate.PrefersMirror():
		t.addNote(fmt.Sprintf("proxy:raft: in %s, because %s", u.Place, estimate))
	case !p.Options.Apply:
		t.addNote(fmt.Sprintf("faster as a mirror in %s, which --apply sets up: %s", u.Place, estimate))
	case obstacle != "" || !p.canMirror(t.Name) || p.Options.Alias && u.Proxied:
		why := cmp.Or(obstacle, p.whyNoMirrors, "it cannot have one")
		t.addNote(fmt.Sprintf("a mirror would be faster in %s, but %s: %s", u.Place, why, estimate))
	default:
		u.MirrorBecause = estimate.String()
	}
}

// mirrorObstacle returns why the content of a table must not go into a mirror, or "".
func (p *Plan) mirrorObstacle(t *Table) string {
	switch {
	case t.Source.Private:
		return "the table is private, and all users can read a mirror"
	case t.isAliasTable() && !t.chosenByName && t.Source.deliversWithRights():
		return fmt.Sprintf("it delivers to commands or files, which local(8) would do as the agent's user; --only %s accepts that", t.Name)
	default:
		return ""
	}
}

// deliversWithRights reports whether an alias names a command or a file. local(8) uses those with the rights of the table's owner.
func (s *Source) deliversWithRights() bool {
	for _, value := range s.all {
		for _, member := range dict.Words(strings.ReplaceAll(string(value), `"`, " ")) {
			isFile := strings.HasPrefix(member, "/") && member != "/dev/null"
			if isFile || strings.HasPrefix(member, "|") || strings.Contains(strings.ToLower(member), ":include:") {
				return true
			}
		}
	}
	return false
}

// dropRequiredMirror leaves a table as it is in the places that require a mirror.
func (t *Table) dropRequiredMirror(why string) {
	var notes []string
	for _, u := range t.Uses {
		if u.requiresMirror && u.StaysBecause == "" {
			u.StaysBecause = fmt.Sprintf("%s, and it gets no mirror: %s", u.MirrorBecause, why)
			u.MirrorBecause = ""
			notes = append(notes, fmt.Sprintf("stays in %s: %s", u.Place, u.StaysBecause))
		}
	}
	if !slices.ContainsFunc(t.Uses, (*Use).isMirrored) {
		t.Mirror = ""
	}
	if slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.StaysBecause == "" }) {
		t.Notes = append(t.Notes, notes...)
		return
	}
	t.exclude(t.Uses[0].StaysBecause, "")
}

// namesMirror reports whether the place itself gets the mirror instead of proxy:raft:.
func (u *Use) namesMirror() bool {
	return u.isMirrored() && !u.HasOwnList
}

// isMirrored reports whether some program reads a mirror for this use.
func (u *Use) isMirrored() bool {
	return u.MirrorBecause != ""
}

// keepDifferingAliases leaves the alias files that differ from their raft tables as they are. Every host has such a file, often
// with its own entries, so a difference must not keep a new relay from being connected.
func (p *Plan) keepDifferingAliases() {
	for _, t := range p.Shared() {
		isOnlyForAliases := !slices.ContainsFunc(t.Uses, func(u *Use) bool { return !u.isAliasTable && u.StaysBecause == "" })
		if !isOnlyForAliases || !p.isUnsettled(t) {
			continue
		}
		t.Notes = append([]string{p.ConflictAdvice(t)}, t.describeDifferences(20)...)
		t.dropRequiredMirror("it differs from the raft table " + t.Raft)
	}
}

// mirrorWord returns the word for postraft.cf that sets up the mirror of a table.
func (t *Table) mirrorWord() agentSetting {
	text := t.raftTable() + "=" + t.Mirror
	mirrorType, _, _ := strings.Cut(t.Mirror, ":")
	isAliasFile := dict.DatabaseSuffix(mirrorType) != "" && t.isAliasTable()
	if t.Source != nil {
		isAliasFile = t.Source.Aliases
	}
	if isAliasFile {
		text = dict.TypeAliases + ":" + text
	}
	return agentSetting{name: "mirror", value: text}
}

// addMirrors adds the mirrors that the agent does not have yet.
func (p *Plan) addMirrors(s *Steps, tables []*Table) {
	var lines []string
	isAdded := map[string]bool{} // Postfix may already name both a raft table and its mirror.
	for _, t := range p.Tables {
		raft := t.raftTable()
		isPresent := slices.ContainsFunc(p.Options.Mirrors, func(m api.MirrorState) bool { return m.Target == t.Mirror && m.Table == raft })
		if t.Mirror == "" || isPresent || isAdded[t.Mirror] || t.serves == "" && !slices.Contains(tables, t) {
			continue
		}
		isAdded[t.Mirror] = true
		word := t.mirrorWord()
		lines = append(lines, "    "+word.value)
		s.change.addedSettings = append(s.change.addedSettings, word)
		s.change.record.Mirrors[t.Mirror] = raft
	}
	if len(lines) > 0 {
		s.PostraftCF = slices.Concat(s.PostraftCF, []string{"mirror ="}, lines)
	}
}

// obsoleteMirrors returns the mirrors that the migration has added, and that Postfix does not use after the way back.
func (p *Plan) obsoleteMirrors() []api.MirrorState {
	return slices.DeleteFunc(slices.Clone(p.Options.Mirrors), func(m api.MirrorState) bool {
		return !p.record.HasMirror(m.Target, m.Table) || p.keptMirrors[m.Target]
	})
}
