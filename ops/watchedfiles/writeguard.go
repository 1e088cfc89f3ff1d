package watchedfiles

// postmap(1) can change a raft table through the proxywrite service, as in "postmap -d bob@example.com proxy:raft:virtual". Such a write
// does not pass the guards of package service. In a watched table it would succeed, and the next import of the file would revert it. This
// file refuses it instead, so that postmap fails, and the mail log says which file to change.

import (
	"fmt"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
)

// A WriteGuard keeps the clients of the proxywrite service from changing a watched table. It implements proxy.WriteChecker.
type WriteGuard struct {
	Machine *fsm.FSM
	Files   func() []cluster.WatchedFile // returns the watched files of all nodes
}

// CheckUpdate returns an error if some node imports the table from a watched file.
func (g WriteGuard) CheckUpdate(table string) error {
	for _, file := range g.Files() {
		if file.Table == table {
			return fmt.Errorf("%w: it is imported from the file %s on %s, whose next import would undo the change; change that file instead",
				dict.ErrReadOnly, file.Path, file.Node)
		}
	}
	return nil
}

// CheckDelete is like CheckUpdate, but allows a key that has no permanent value. No import brings back a ban that was lifted.
func (g WriteGuard) CheckDelete(table string, key []byte) error {
	current, exists := g.Machine.State().Table(table)
	if exists && current.Item(key).Permanent.Value == nil {
		return nil
	}
	return g.CheckUpdate(table)
}
