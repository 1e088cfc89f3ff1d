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
	users := candidateUsers{}
	for _, t := range p.Tables {
		if t.StaysBecause == "" {
			users.add(t.Name)
		}
	}
	taken := map[string]*Table{}
	for _, t := range p.Tables {
		if t.StaysBecause != "" {
			continue
		}
		derived := p.Options.Prefix + users.shortestUniqueName(t.Name)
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

// A candidate is one of the candidateNames of a table, with its position among them.
type candidate struct {
	position int
	name     string
}

// candidateUsers counts the tables that have each candidate.
type candidateUsers map[candidate]int

func (u candidateUsers) add(table dict.Name) {
	for i, name := range candidateNames(table) {
		u[candidate{position: i, name: name}]++
	}
}

// shortestUniqueName returns the first of an added table's candidateNames that no other table has in the same position.
func (u candidateUsers) shortestUniqueName(table dict.Name) string {
	candidates := candidateNames(table)
	for i, name := range candidates {
		if u[candidate{position: i, name: name}] == 1 {
			return name
		}
	}
	return candidates[len(candidates)-1]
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
