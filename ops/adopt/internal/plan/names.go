package plan

import (
	"cmp"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
)

// All relays of a cluster must arrive at the same raft table for the same file, without asking each other. So a name is derived from
// the path of the table, unless the operator or an earlier migration has chosen one.

func (p *Plan) nameRaftTables() error {
	var names []dict.Name
	for _, t := range p.Tables {
		if t.StaysBecause == "" {
			names = append(names, t.Name)
		}
	}
	shortest := shortestUniqueNames(names)
	taken := map[string]*Table{}
	for _, t := range p.Tables {
		if t.StaysBecause != "" {
			continue
		}
		derived := p.Options.Prefix + shortest[t.Name]
		t.RaftTable = cmp.Or(p.Options.Names[t.Name.String()], p.recordedName(t), derived)
		if err := dict.CheckTableName(t.RaftTable); err != nil {
			return api.Errorf(api.Usage, "%s: %v", t.Name, err).Advise("give it another name with --name")
		}
		if other := taken[t.RaftTable]; other != nil {
			return api.Errorf(api.Usage, "%s and %s would both become %s", other.Name, t.Name, t.RaftTable).
				Advise("give one of them another name with --name")
		}
		taken[t.RaftTable] = t
	}
	return nil
}

// checkChosenNames returns an error if --name is given for a table that has no use for a name.
func (p *Plan) checkChosenNames() error {
	for table := range p.Options.Names {
		t := findTable(p.Tables, table)
		needsName := t != nil && (t.RaftTable != "" || t.WatchedFor != "" || p.mayGetFallback(t))
		isRepeated := p.Options.Apply && p.HasMigrated(table)
		if !needsName && !isRepeated {
			return api.Errorf(api.Usage, "--name %s: no shareable table has this name", table)
		}
	}
	return nil
}

// shortestUniqueNames returns, for each table, the first of its candidateNames that no other table has in the same position.
func shortestUniqueNames(tables []dict.Name) map[dict.Name]string {
	type candidate struct {
		position int
		name     string
	}
	candidatesOf := map[dict.Name][]string{}
	for _, table := range tables {
		candidatesOf[table] = candidateNames(table)
	}
	tablesWith := map[candidate]int{}
	for _, names := range candidatesOf {
		for position, name := range names {
			tablesWith[candidate{position: position, name: name}]++
		}
	}

	shortest := map[dict.Name]string{}
	for table, names := range candidatesOf {
		for position, name := range names {
			shortest[table] = name // The longest name remains if none is unique.
			if tablesWith[candidate{position: position, name: name}] == 1 {
				break
			}
		}
	}
	return shortest
}

// candidateNames returns the possible names of a raft table, the shortest first. For hash:/etc/postfix/virtual these are virtual,
// postfix_virtual, etc_postfix_virtual and etc_postfix_virtual.hash.
func candidateNames(table dict.Name) []string {
	path := strings.TrimSuffix(strings.Trim(filepath.Clean(table.Map), "/"), ".cf")
	file := filepath.Base(path)
	withParent := filepath.Join(filepath.Base(filepath.Dir(path)), file)

	var names []string
	for _, text := range []string{file, withParent, path, path + "." + table.Type} {
		names = append(names, strings.Map(validInName, text))
	}
	return names
}

// validInName returns a character if the name of a raft table can have it, and otherwise an underscore.
func validInName(r rune) rune {
	if dict.CheckTableName(string(r)) != nil {
		return '_'
	}
	return r
}
