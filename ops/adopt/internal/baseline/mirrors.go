package baseline

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/postfix/stamp"
)

// This file says where the mirrors of an instance are, and where new ones go. The agent has a setting for each:
//
//	mirror = nets=cidr:/var/lib/postraft-mirrors/nets
//
// Here "nets" is the raft table, and the rest is the target.

// chooseMirrorDir sets MirrorDir to the directory for new mirrors. If there can be none, it clears that, and sets WhyNoMirrors.
func (b *Baseline) chooseMirrorDir() error {
	b.WhyNoMirrors = b.Observed.Agent.WhyReadOnly("mirror")
	if b.options.NoMirrors {
		b.WhyNoMirrors = "--no-mirrors was given"
	}
	if b.WhyNoMirrors != "" {
		b.MirrorDir = ""
		return nil
	}

	dir := cmp.Or(b.options.MirrorDir, b.recordedMirrorDir(), b.Observed.Agent.MirrorDir())
	if !observe.IsPlain(dir) || strings.Contains(dir, ",") {
		return api.Errorf(api.Config, "main.cf cannot hold the directory %q", dir).
			Advise("choose one without white space and special characters with --mirror-dir")
	}
	b.MirrorDir = dir
	return nil
}

// recordedMirrorDir returns the directory of the mirrors of earlier runs, or "".
func (b *Baseline) recordedMirrorDir() string {
	targets := slices.Sorted(maps.Keys(b.Record.Mirrors))
	if len(targets) == 0 {
		return ""
	}
	_, path, _ := strings.Cut(targets[0], ":")
	return filepath.Dir(path)
}

// RecordedMirror returns the type:path of the mirror that an earlier run has given a raft table, or "".
func (b *Baseline) RecordedMirror(raft string) string {
	for _, target := range slices.Sorted(maps.Keys(b.Record.Mirrors)) {
		if b.Record.HasMirror(target, raft) {
			return target
		}
	}
	return ""
}

// MirrorPath returns the text file of a raft table's mirror. Each Postfix instance of a host has its own file, so that reverting the
// migration of one instance does not delete the mirror of another.
func (b *Baseline) MirrorPath(raft string) string {
	return filepath.Join(b.MirrorDir, raft+b.Settings.InstanceSuffix())
}

// IsReloadStamp reports whether a table is the empty database that makes Postfix notice the changes of a recorded mirror.
func (b *Baseline) IsReloadStamp(table string) bool {
	for target := range b.Record.Mirrors {
		if stamp.IsFor(table, target) {
			return true
		}
	}
	return false
}

// PossibleMirrorSettings returns both forms that the setting of a mirror can have. Neither the record nor the status says which it has.
func PossibleMirrorSettings(raft, target string) []observe.AgentSetting {
	return []observe.AgentSetting{
		{Name: "mirror", Value: raft + "=" + target},
		{Name: "mirror", Value: dict.TypeAliases + ":" + raft + "=" + target},
	}
}
