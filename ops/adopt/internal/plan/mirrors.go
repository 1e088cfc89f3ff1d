package plan

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cost"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/mirror"
)

// A mirror is a local file that the agent keeps equal to a raft table. This file decides which uses of a table get one instead of
// proxy:raft:. A mirror is either required, because Postfix cannot use proxymap(8) in that place, or chosen because it is faster.

// chooseMirrorDir gives the plan the directory for new mirrors, or the reason why it can have none.
func (p *Plan) chooseMirrorDir() error {
	p.whyNoMirrors = p.Observed.Agent.WhyReadOnly("mirror")
	if p.Options.NoMirrors {
		p.whyNoMirrors = "--no-mirrors was given"
	}
	if p.whyNoMirrors != "" {
		p.Options.MirrorDir = ""
		return nil
	}

	dir := cmp.Or(p.Options.MirrorDir, p.recordedMirrorDir(), p.Observed.Agent.MirrorDir())
	if !observe.IsPlain(dir) || strings.Contains(dir, ",") {
		return api.Errorf(api.Config, "main.cf cannot hold the directory %q", dir).
			Advise("choose one without white space and special characters with --mirror-dir")
	}
	p.Options.MirrorDir = dir
	return nil
}

// recordedMirrorDir returns the directory of the mirrors of earlier runs, or "".
func (p *Plan) recordedMirrorDir() string {
	targets := slices.Sorted(maps.Keys(p.Record.Mirrors))
	if len(targets) == 0 {
		return ""
	}
	_, path, _ := strings.Cut(targets[0], ":")
	return filepath.Dir(path)
}

// recordedMirror returns the type:path of the mirror that an earlier run has given a raft table, or "".
func (p *Plan) recordedMirror(raft string) string {
	for _, target := range slices.Sorted(maps.Keys(p.Record.Mirrors)) {
		if p.Record.HasMirror(target, raft) {
			return target
		}
	}
	return ""
}

// withAvailableType returns the name of a table with a type that Postfix has.
func withAvailableType(s *observe.Settings, name dict.Name) dict.Name {
	level := strings.ToLower(s.Value("non_bdb_migration_level"))
	isRedirected := (name.Type == "hash" || name.Type == "btree") && level != "" && level != "disable"
	if other := load.ReplacementType(name.Type, s.Types); other != "" && !isRedirected {
		name.Type = other
	}
	return name
}

// mirrorPath returns the text file of a raft table's mirror. Each Postfix instance has its own, so that they can leave one by one.
func (p *Plan) mirrorPath(raft string) string {
	return filepath.Join(p.Options.MirrorDir, raft+p.Baseline.InstanceSuffix())
}

// canMirror reports whether the agent could write a table like this one.
func (p *Plan) canMirror(name dict.Name) bool {
	return p.Options.MirrorDir != "" && mirror.CheckTarget(withAvailableType(p.Baseline, name)) == nil
}

// excludeMirror excludes a table that already is a mirror, and reports whether it did.
func (p *Plan) excludeMirror(t *Table) bool {
	for _, m := range p.Options.Mirrors {
		// Only --apply knows both forms. Otherwise an operator may want to replace a mirror that was set up by hand.
		if m.Target == t.Name.String() && (p.Options.Apply || p.Record.HasMirror(m.Target, m.Table)) {
			t.exclude("already a mirror of the raft table "+m.Table, "")
			t.MigratedTo = m.Table
			return true
		}
	}

	if raft, isRecorded := p.Record.Mirrors[t.Name.String()]; isRecorded {
		t.exclude("a mirror of the raft table "+raft+", whose setting --apply restores", "")
		t.MigratedTo = raft
		t.Mirror = t.Name.String()
		return true
	}

	// The main.cf of a new relay may be a copy from one that has been migrated.
	raft := strings.TrimSuffix(filepath.Base(t.Name.Map), p.Baseline.InstanceSuffix())
	if stamp.Is(t.Name.String()) || !p.canMirror(t.Name) || p.mirrorPath(raft) != t.Name.Map || dict.CheckTableName(raft) != nil {
		return false
	}
	if _, err := os.Stat(t.Name.Map); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	t.exclude("the agent will write it, as a mirror of the raft table "+raft, "")
	t.MigratedTo = raft
	t.Mirror = t.Name.String()
	return true
}

// chooseForm decides about the mirror of a loaded table, and says why in its notes.
func (p *Plan) chooseForm(t *Table) {
	obstacle := p.mirrorObstacle(t)
	if obstacle != "" {
		t.dropRequiredMirror(obstacle)
	}
	if t.RaftTable == "" {
		return
	}
	for _, u := range t.Uses {
		if u.lookups > 0 && u.StaysBecause == "" && u.MirrorBecause == "" {
			p.chooseByCost(t, u, obstacle)
		}
		if u.isMirrored() {
			t.Mirror = dict.Name{Type: withAvailableType(p.Baseline, t.Name).Type, Map: p.mirrorPath(t.RaftTable)}.String()
			note := fmt.Sprintf("a mirror in %s, because %s", u.Place, u.MirrorBecause)
			if u.MirrorFitsInOverride {
				note += "; smtpd(8) gets proxy:raft:"
			}
			t.AddNote(note)
		}
		if u.isMirrored() && u.isInAliasMaps {
			t.AddNote("local(8) will run the commands in aliases as the agent's user, so let only trusted tokens change " + t.RaftTable)
		}
	}
}

func (p *Plan) chooseByCost(t *Table, u *Use, obstacle string) {
	estimate := cost.Estimate{Lookups: u.lookups, Type: t.Source.Type, Rules: t.Source.Entries}
	switch {
	case !estimate.PrefersMirror():
		t.AddNote(fmt.Sprintf("proxy:raft: in %s, because %s", u.Place, estimate))
	case !p.Options.Apply:
		t.AddNote(fmt.Sprintf("faster as a mirror in %s, which --apply sets up: %s", u.Place, estimate))
	case obstacle != "" || !p.canMirror(t.Name) || p.Options.Alias && u.Proxied:
		why := cmp.Or(obstacle, p.whyNoMirrors, "it cannot have one")
		t.AddNote(fmt.Sprintf("a mirror would be faster in %s, but %s: %s", u.Place, why, estimate))
	default:
		u.MirrorBecause = estimate.String()
	}
}

// mirrorObstacle returns why the content of a table must not go into a mirror, or "".
func (p *Plan) mirrorObstacle(t *Table) string {
	switch {
	case t.Source.Private:
		return "the table is private, and all users can read a mirror"
	case t.IsAliasTable() && !t.chosenByName && deliversWithRights(t.Source):
		return fmt.Sprintf("it delivers to commands or files, which local(8) would do as the agent's user; --only %s accepts that", t.Name)
	default:
		return ""
	}
}

// deliversWithRights reports whether an alias names a command or a file. local(8) uses those with the rights of the table's owner.
func deliversWithRights(s *load.Source) bool {
	for _, value := range s.All {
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

// mirrorSetting returns the word for postraft.cf that sets up the mirror of a table.
func (t *Table) mirrorSetting() observe.AgentSetting {
	text := t.AnsweredBy() + "=" + t.Mirror
	mirrorType, _, _ := strings.Cut(t.Mirror, ":")
	isAliasFile := dict.DatabaseSuffix(mirrorType) != "" && t.IsAliasTable()
	if t.Source != nil {
		isAliasFile = t.Source.Aliases
	}
	if isAliasFile {
		text = dict.TypeAliases + ":" + text
	}
	return observe.AgentSetting{Name: "mirror", Value: text}
}

// addMirrors asks for the mirrors that the agent lacks: those of the given tables, and those of tables that are already migrated.
func (b *builder) addMirrors(tables []*Table) {
	isAdded := map[string]bool{} // Postfix may already name both a raft table and its mirror.
	for _, t := range b.plan.Tables {
		raft := t.AnsweredBy()
		isNeeded := t.Mirror != "" && (t.MigratedTo != "" || slices.Contains(tables, t))
		isPresent := slices.ContainsFunc(b.plan.Options.Mirrors, func(m api.MirrorState) bool {
			return m.Target == t.Mirror && m.Table == raft
		})
		if isNeeded && !isPresent && !isAdded[t.Mirror] {
			isAdded[t.Mirror] = true
			b.wanted.addSetting(t.mirrorSetting())
			b.wanted.Record.Mirrors[t.Mirror] = raft
		}
	}
}

// ObsoleteMirrors returns the mirrors that the migration has added, and that Postfix does not use after the way back.
func (p *Plan) ObsoleteMirrors() []api.MirrorState {
	return slices.DeleteFunc(slices.Clone(p.Options.Mirrors), func(m api.MirrorState) bool {
		return !p.Record.HasMirror(m.Target, m.Table) || p.WayBack.keptMirrors[m.Target]
	})
}

// mirrorSpellings returns both forms that the setting of a mirror can have. Neither the record nor the status says which it has.
func mirrorSpellings(raft, target string) []observe.AgentSetting {
	return []observe.AgentSetting{
		{Name: "mirror", Value: raft + "=" + target},
		{Name: "mirror", Value: dict.TypeAliases + ":" + raft + "=" + target},
	}
}
