package plan

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
)

// All relays of a cluster must arrive at the same raft table for the same file, without asking each other. So a name is derived from
// the path of the table, unless the operator or an earlier migration has chosen one.

// nameRaftTables gives a name to the raft table of each table that can have one.
func (p *Plan) nameRaftTables() error {
	var names []dict.Name
	for _, t := range p.Tables {
		if t.StaysBecause == "" {
			names = append(names, t.Name)
		}
	}
	raft := raftNames(names, p.Options.Prefix)
	taken := map[string]*Table{}
	for _, t := range p.Tables {
		if t.StaysBecause != "" {
			continue
		}
		t.RaftTable = cmp.Or(p.Options.Names[t.Name.String()], p.recordedName(t), raft[t.Name])
		if err := dict.CheckTableName(t.RaftTable); err != nil {
			return api.Errorf(api.Usage, "%s: %v", t.Name, err).Advise("give it another name with --name")
		}
		if other := taken[t.RaftTable]; other != nil {
			return api.Errorf(api.Usage, "%s and %s would both become %s", other.Name, t.Name,
				t.RaftTable).Advise("give one of them another name with --name")
		}
		taken[t.RaftTable] = t
	}
	for table := range p.Options.Names {
		isRepeated := p.Options.Apply && p.isMigrated(table)
		if t := p.byName[table]; (t == nil || t.RaftTable == "") && !isRepeated {
			return api.Errorf(api.Usage, "--name %s: no shareable table has this name", table)
		}
	}
	return nil
}

// raftNames returns the names of the raft tables. A name is the file name if that is unique. Otherwise it also has the
// directory, the whole path, or the type. The names depend only on the tables, so that hosts with the same configuration
// get the same names.
func raftNames(tables []dict.Name, prefix string) map[dict.Name]string {
	names := map[dict.Name]string{}
	for _, t := range tables {
		for level := range len(raftNamesOf(t)) {
			name := raftNamesOf(t)[level]
			names[t] = prefix + name
			if !slices.ContainsFunc(tables, func(other dict.Name) bool { return other != t && raftNamesOf(other)[level] == name }) {
				break
			}
		}
	}
	return names
}

// raftNamesOf returns possible names of a raft table, the shortest first.
func raftNamesOf(t dict.Name) [4]string {
	path := strings.TrimSuffix(strings.Trim(filepath.Clean(t.Map), "/"), ".cf")
	path = strings.Map(func(r rune) rune {
		if r == '/' || r < 0x80 && dict.CheckTableName(string(r)) == nil {
			return r
		}
		return '_'
	}, path)
	file := filepath.Base(path)
	names := [4]string{file, filepath.Join(filepath.Base(filepath.Dir(path)), file), path, path + "." + t.Type}
	for i := range names {
		names[i] = strings.ReplaceAll(names[i], "/", "_")
	}
	return names
}
