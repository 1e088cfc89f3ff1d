package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/proxy"
)

// After the way back, an operator is likely to remove postraft's package and user. This file warns of what would then break.

// Leftovers returns notes about the files that Postfix needs after the way back and that still depend on postraft. The notes
// are no Steps, because a running agent would write its mirrors again.
func Leftovers(ctx context.Context, p *plan.Plan, postfix proxy.Postfix, c diff.StepsConfig, mirrors []api.MirrorState) (notes []string) {
	agent := ownerOf(filepath.Join(cmp.Or(c.RunDir, api.DefaultRunDir), "admin.sock"))
	var owned []string
	for _, table := range remainingTables(p, mirrors) {
		typ, _ := postfix.DatabaseType(ctx, table) // after an error, the note has the usual file
		for _, path := range []string{filepath.Dir(table.Map), table.Map, table.Map + dict.DatabaseSuffix(cmp.Or(typ, table.Type))} {
			if agent != 0 && ownerOf(path) == agent && !slices.Contains(owned, observe.Quote(path)) {
				owned = append(owned, observe.Quote(path))
			}
		}
		if strings.HasPrefix(table.Map, "/var/lib/postraft/") || strings.HasPrefix(table.Map, "/etc/postraft/") {
			notes = append(notes, fmt.Sprintf("purging the package deletes the files of %s: move them first", table))
		}
		if !p.Baseline.IsAliasFile(table) || dict.DatabaseSuffix(table.Type) == "" {
			continue
		}
		if s, err := load.Table(ctx, postfix, table, p.Baseline.UTF8()); err == nil && s.Kind == load.SourceText && !s.Aliases {
			notes = append(notes, fmt.Sprintf("%s is in postmap format, which newaliases cannot read; once the agent has stopped, run: "+
				"%[2]s -s %[3]s >%[4]s.new && cat %[4]s.new >%[4]s && rm %[4]s.new && %[2]s %[3]s",
				table.Map, observe.PostfixCommand("postalias", c.ConfigDir), observe.Quote(table.String()), observe.Quote(table.Map)))
		}
	}
	if len(owned) > 0 {
		notes = slices.Insert(notes, 0, "some table files belong to postraft's user, and local(8) defers mail if the owner of its aliases "+
			"no longer exists; once the agent has stopped, run: chown root "+strings.Join(owned, " "))
	}
	return notes
}

// remainingTables returns the tables in files that this host has after the way back, without the caches that Postfix owns.
func remainingTables(p *plan.Plan, mirrors []api.MirrorState) (tables []dict.Name) {
	names := map[string]bool{}
	for _, place := range p.Baseline.Places {
		maps.Copy(names, maincf.Names(place.Expanded))
	}
	for _, t := range p.Tables {
		names[t.Name.String()] = true
	}
	for _, m := range mirrors {
		names[m.Target] = true
	}
	for _, m := range p.ObsoleteMirrors() {
		delete(names, m.Target)
	}
	for _, text := range slices.Sorted(maps.Keys(names)) {
		name, err := dict.ParseName(text)
		if err == nil && filepath.IsAbs(name.Map) && filepath.Dir(name.Map) != p.Baseline.Value("data_directory") {
			tables = append(tables, name)
		}
	}
	return tables
}

// ownerOf returns the user id of a file, or that of root if there is no such file.
func ownerOf(path string) uint32 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Sys().(*syscall.Stat_t).Uid
}
