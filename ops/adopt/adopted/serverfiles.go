package adopted

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
)

// serverFileFindings returns the findings about edits of Postfix's files for SQL and LDAP tables that are not in effect. One password is
// usually in many files, so the edits with the same error share a finding.
func (m *Monitor) serverFileFindings(dirByTable map[string]string) []finding {
	var groups [][]dbsettings.Failure
	for _, failure := range m.config.FailedEdits() {
		i := slices.IndexFunc(groups, func(group []dbsettings.Failure) bool { return group[0].Err.Error() == failure.Err.Error() })
		if i < 0 {
			groups = append(groups, []dbsettings.Failure{failure})
		} else {
			groups[i] = append(groups[i], failure)
		}
	}
	var findings []finding
	for _, group := range groups {
		findings = append(findings, m.serverFileFinding(group, dirByTable[group[0].Table]))
	}
	return findings
}

// serverFileFinding describes some failures with the same error. configDir is empty if no migration has set the first one up.
func (m *Monitor) serverFileFinding(failures []dbsettings.Failure, configDir string) finding {
	var files []string
	for _, failure := range failures {
		files = append(files, failure.Original)
	}
	files = slices.Compact(files) // A file can have both a source and a fallback copy.

	f := finding{
		Summary: fmt.Sprintf("%s has changed, but the agent still uses the previous settings", files[0]),
		Details: fmt.Sprintf("the edit has not passed its test: %v", failures[0].Err),
		Advice:  "correct the file or the server, and the agent will try again",
	}
	if len(files) > 1 {
		f.Summary = fmt.Sprintf("%s have changed, but the agent still uses the previous settings", strings.Join(files, ", "))
	}
	if len(failures) == 1 {
		f.Table = failures[0].Table
	}
	if errors.Is(failures[0].Err, source.ErrUnsafeEdit) {
		f.Details = fmt.Sprintf("the agent has refused the edit: %v", failures[0].Err)
		f.Advice = "otherwise undo the edit"
		return f // A repair would refuse it again.
	}
	if errors.Is(failures[0].Err, dbsettings.ErrUnreadable) {
		f.Advice = "let the agent's group read the file, or wait until Postfix handles a message"
	}
	if configDir != "" {
		f.Advice += fmt.Sprintf(`; to test the edit now, run "%s" on that relay`, m.adoptCommand(configDir, "--repair"))
	}
	return f
}
