package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/adopted"
)

// This file says what a plan does not cover, so that its silence is not taken for completeness.

// matchList matches the parameters in which a path stands for the words in that file; see match_list(3) in Postfix.
var matchList = regexp.MustCompile(
	`^(mydestination|mynetworks|debug_peer_list)$|_(domains|networks|hosts|clients|exceptions|exclusions|users)$`)

// addRemarks adds the list files that stay local to the steps, and what differs from an earlier migration.
func (p *Plan) addRemarks(s *Steps, c StepsConfig) {
	s.ListFiles = p.listFiles()
	live := p.live(c.Aliases)
	if p.Options.Apply || p.actual.masterCF == nil {
		return
	}
	if p.Options.Mirrors == nil { // The agent was not asked, so its settings are unknown.
		live.Mirrors = p.record.Mirrors
		live.Aliases = p.record.Aliases
	}
	s.Pending = !s.IsEmpty() || len(p.Shared()) > 0 || !slices.ContainsFunc(p.actual.services, service.isFrontEnd)
	if !live.IsMigrated(p.record) {
		return
	}
	for _, difference := range adopted.Compare(p.record, live) {
		s.Warnings = append(s.Warnings, difference.Text+"; --apply repairs that, and keeps the entries of the raft tables")
		s.Pending = true
	}
}

// listFiles describes each plain list file. Such a file is no table, so it cannot be proxied.
func (p *Plan) listFiles() []string {
	var lines []string
	seen := map[string]bool{}
	for _, place := range p.Settings.places {
		if !matchList.MatchString(place.Param) || place.raw == place.standard {
			continue
		}
		for _, word := range dict.Words(place.expanded) {
			path := strings.TrimLeft(word, "!")
			if strings.HasPrefix(path, "/") && !seen[path] {
				seen[path] = true
				lines = append(lines, fmt.Sprintf("%s in %s", path, place))
			}
		}
	}
	return lines
}
