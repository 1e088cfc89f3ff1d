package proxy

// This file lets a replicated table, called a raft table, answer under the name of another table. For example, with the alias
// "hash:/etc/postfix/virtual" for the raft table "virtual", main.cf can keep the old name.

import (
	"path/filepath"

	"postraft/dict"
)

// aliasesFile is the file in the agent's run directory from which a front end learns the aliases while the agent is down.
const aliasesFile = "aliases.json"

// Aliases map the maptype:mapname that Postfix asks for to the name of the raft table that answers. They must not
// change after they were passed to a Server.
type Aliases map[string]string

// SetAliases replaces the aliases of all services. Open connections use them from their next request on.
func (s *Server) SetAliases(a Aliases) { s.aliases.Store(&a) }

// Aliases returns the aliases that were set last. The caller must not change them.
func (s *Server) Aliases() Aliases { return *s.aliases.Load() }

// Save writes the aliases to a run directory, for LoadAliases.
func (a Aliases) Save(runDir string) error {
	return saveJSON(filepath.Join(runDir, aliasesFile), a)
}

// LoadAliases returns the aliases that were last saved in a run directory.
func LoadAliases(runDir string) (Aliases, error) {
	return loadJSON[Aliases](filepath.Join(runDir, aliasesFile))
}

// resolve returns the name of the raft table that answers for name. ok is false if no raft table does.
func (a Aliases) resolve(name dict.Name) (table string, ok bool) {
	if name.Type == dict.RaftType {
		return name.Map, true
	}
	table, ok = a[name.String()]
	return table, ok
}
