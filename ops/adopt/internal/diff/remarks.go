package diff

import (
	"fmt"
	"regexp"
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// An operator who sees no steps concludes that the relay is completely migrated. That is wrong if Postfix reads plain list files, or if
// an earlier migration has been partly undone. So the steps have remarks about both.

// listParameterPattern matches the parameters in which a path stands for the words in that file; see match_list(3) in Postfix.
var listParameterPattern = regexp.MustCompile(
	`^(mydestination|mynetworks|debug_peer_list)$|_(domains|networks|hosts|clients|exceptions|exclusions|users)$`)

// addPending sets Steps.Pending if the relay is not completely migrated. It also adds a warning for each part of an earlier migration
// that has been undone, because the commands for a migration by hand do not repair that.
func (s *Steps) addPending(p *plan.Plan, aliases []api.Alias) {
	differences := p.DifferencesFromRecord(aliases)
	for _, difference := range differences {
		s.Warnings = append(s.Warnings, difference.Text+"; --apply repairs that, and keeps the entries of the raft tables")
	}
	hasWork := !s.IsEmpty() || len(p.Shared()) > 0
	hasFrontEnd := slices.ContainsFunc(p.Observed.Settings.Services, observe.Service.IsFrontEnd)
	s.Pending = hasWork || !hasFrontEnd || len(differences) > 0
}

// listFiles returns a description of each plain list file, such as "/etc/postfix/domains in relay_domains". Such a file is not a lookup
// table, so it is not migrated.
func listFiles(settings *observe.Settings) []string {
	var lines []string
	seen := map[string]bool{}
	for _, parameter := range settings.Parameters {
		if !listParameterPattern.MatchString(parameter.Name) || parameter.Raw == parameter.Default {
			continue
		}
		for _, pattern := range maincf.ParseMatchList(parameter.Expanded) {
			if path := pattern.Text; pattern.IsFile() && !seen[path] {
				seen[path] = true
				lines = append(lines, fmt.Sprintf("%s in %s", path, parameter))
			}
		}
	}
	return lines
}
