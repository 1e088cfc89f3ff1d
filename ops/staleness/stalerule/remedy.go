package stalerule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file tells the operator how to give a decider to a search that has none. The usual remedy is an empty raft table at the end
// of the parameter, because that table gets the last lookup. The advice must be complete: some sites need a step before or after that.

// A useConflict says that a table cannot be a decider because of its use in another parameter.
type useConflict struct {
	table     string
	parameter string
}

func (c useConflict) Error() string {
	return fmt.Sprintf("%s is also used in %s, where a temporary error would defer valid mail", describe(c.table), c.parameter)
}

// remedy returns the steps that close the gap of a search. obstacle is the error from chooseDecider.
func (p *planner) remedy(s search, obstacle error) string {
	repair := fmt.Sprintf(`run "postraft adopt --apply --repair --config-dir %s"`, p.Config.Dir())

	// A stored configuration may give mirrors to smtpd(8). Repeating the migration replaces them with their raft tables.
	last := s.tables[len(s.tables)-1]
	if _, isMirror := p.Mirrors[last.name]; isMirror {
		return repair + ", or for a mirror that was set up by hand, see MIRRORS in postraft-proxymap(8)"
	}

	var steps []string
	if conflict, ok := errors.AsType[useConflict](obstacle); ok {
		// A reference would give the new table the same conflict. The values are already expanded, so they do not show whether there is one.
		steps = append(steps, fmt.Sprintf("replace any $%s in %s with its tables", s.parameter, conflict.parameter))
	}
	steps = append(steps, "append an empty raft table that has no other use to "+s.parameter)
	if s.parameter == "virtual_mailbox_maps" {
		// virtual(8) cannot open the new table, and would defer all mail for address extensions and catch-alls.
		steps = append(steps, repair+" at once if virtual(8) delivers your mail, because it needs a mirror of that table")
	}
	byHand := strings.Join(steps, ", then ")
	if p.needsLastTable(s) && p.isWatched(last.name) {
		return repair + ", or else " + byHand // adopt appends a table only behind a watched file.
	}
	return byHand
}

// isWatched reports whether a table, such as hash:/etc/postfix/lists, is a watched file.
func (p *planner) isWatched(table string) bool {
	return slices.ContainsFunc(p.WatchedFiles, func(file string) bool {
		return table == file || strings.HasSuffix(table, ":"+file)
	})
}

// needsLastTable reports whether a search lacks a decider only because its parameter in main.cf ends with a table outside postraft.
func (p *planner) needsLastTable(s search) bool {
	if len(s.tables) == 0 || p.checkServices(s) != nil {
		return false
	}
	if _, _, err := p.chooseDecider(s); err == nil {
		return false
	}
	last := s.tables[len(s.tables)-1]
	inMainCF := p.newSearch(p.Config.Master(), s.parameter)
	return p.RaftTableBehind(last.name) == "" && slices.Equal(s.tables, inMainCF.tables)
}
