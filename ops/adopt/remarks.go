package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/relay/adopted"
)

// This file says what a plan does not cover, so that its silence is not taken for completeness.

// listParameterPattern matches the parameters in which a path stands for the words in that file; see match_list(3) in Postfix.
var listParameterPattern = regexp.MustCompile(
	`^(mydestination|mynetworks|debug_peer_list)$|_(domains|networks|hosts|clients|exceptions|exclusions|users)$`)

// addRemarks adds what the steps leave undone. That is always the list files. A plan that is only printed also says whether the migration
// is incomplete, whereas --apply completes it.
func (p *Plan) addRemarks(steps *Steps, config StepsConfig) {
	steps.ListFiles = p.listFiles()
	if p.Options.Apply || p.actual.masterCF == nil {
		return
	}
	differences := p.differencesFromRecord(config)
	for _, difference := range differences {
		steps.Warnings = append(steps.Warnings, difference.Text+"; --apply repairs that, and keeps the entries of the raft tables")
	}
	hasWork := !steps.IsEmpty() || len(p.Shared()) > 0
	hasFrontEnd := slices.ContainsFunc(p.actual.services, service.isFrontEnd)
	steps.Pending = hasWork || !hasFrontEnd || len(differences) > 0
}

// differencesFromRecord returns what has been undone of an earlier migration, if there was one.
func (p *Plan) differencesFromRecord(config StepsConfig) []adopted.Difference {
	live := p.live(config.Aliases)
	if p.Options.Mirrors == nil {
		// The agent was not asked, so its settings are assumed to be as recorded.
		live.Mirrors = p.record.Mirrors
		live.Aliases = p.record.Aliases
	}
	if !live.IsMigrated(p.record) {
		return nil
	}
	return adopted.Compare(p.record, live)
}

// listFiles describes each plain list file, as in "relay_domains = /etc/postfix/domains". Such a file is no table, so it stays local.
func (p *Plan) listFiles() []string {
	var lines []string
	seen := map[string]bool{}
	for _, place := range p.Settings.places {
		if !listParameterPattern.MatchString(place.Param) || place.raw == place.standard {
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
