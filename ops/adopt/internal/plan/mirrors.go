package plan

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
)

// A mirror is a local file that the agent keeps equal to a raft table. This file says where the mirrors of an instance are, and which
// settings the agent needs for them:
//
//	mirror = nets=cidr:/var/lib/postraft-mirrors/nets
//
// Here "nets" is the raft table, and the rest is the target. Three lists of mirrors are compared:
//
//	Options.Mirrors   those that the agent writes now, including any that the operator has set up by hand
//	Record.Mirrors    those that earlier migrations have set up, which are the only ones that may be removed
//	Table.Mirror      the one that a table needs after this migration

// chooseMirrorDir sets Options.MirrorDir to the directory for new mirrors. If there can be none, it clears that, and sets whyNoMirrors.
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

// mirrorPath returns the text file of a raft table's mirror. Each Postfix instance of a host has its own file, so that reverting the
// migration of one instance does not delete the mirror of another.
func (p *Plan) mirrorPath(raft string) string {
	return filepath.Join(p.Options.MirrorDir, raft+p.Baseline.InstanceSuffix())
}

// mirrorSetting returns the agent's setting for the mirror of a table. Its prefix "aliases:" selects the format of aliases(5).
func (t *Table) mirrorSetting() observe.AgentSetting {
	text := t.AnsweredBy() + "=" + t.Mirror
	if t.needsAliasFormat() {
		text = dict.TypeAliases + ":" + text
	}
	return observe.AgentSetting{Name: "mirror", Value: text}
}

// needsAliasFormat reports whether the mirror of a table is written in the format of aliases(5).
func (t *Table) needsAliasFormat() bool {
	if t.Source != nil {
		return t.Source.Aliases
	}
	// The table was migrated earlier, and has not been loaded. So its use decides.
	mirrorType, _, _ := strings.Cut(t.Mirror, ":")
	isDatabase := dict.DatabaseSuffix(mirrorType) != ""
	return isDatabase && t.IsAliasTable()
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
	for _, m := range b.plan.RetypedMirrors {
		b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, mirrorSpellings(m.Table, m.Target)...)
	}
}

// ObsoleteMirrors returns the mirrors that the migration has added, and that Postfix does not use after this run.
func (p *Plan) ObsoleteMirrors() []api.MirrorState {
	if !p.IsRevert() {
		return p.mirrorsOfPublished()
	}
	obsolete := slices.DeleteFunc(slices.Clone(p.Options.Mirrors), func(m api.MirrorState) bool {
		return !p.Record.HasMirror(m.Target, m.Table) || p.Revert.stillInUse[m.Target]
	})
	return append(obsolete, p.RetypedMirrors...)
}

// mirrorSpellings returns both forms that the setting of a mirror can have. Neither the record nor the status says which it has.
func mirrorSpellings(raft, target string) []observe.AgentSetting {
	return []observe.AgentSetting{
		{Name: "mirror", Value: raft + "=" + target},
		{Name: "mirror", Value: dict.TypeAliases + ":" + raft + "=" + target},
	}
}
