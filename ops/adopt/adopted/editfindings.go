package adopted

// An edit that the agent does not merge has no effect, and its author gets no error. This file describes such an edit for the status: what
// has changed, why it was not merged, and what to do.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
)

// editFindingsLocked returns a finding for each original file that has an edit which its table lacks. dirByTable has the configuration
// directory of an instance that uses the table.
func (m *Monitor) editFindingsLocked(dirByTable map[string]string, settings Settings) []finding {
	var findings []finding
	for _, f := range m.originals.Sorted() {
		if f.IsRetired || settings.Manages(f.AdoptedFile) {
			continue
		}
		report, differs := m.reportOn(f, cmp.Or(dirByTable[f.Table], settings.ConfigDir))
		isPosted := slices.ContainsFunc(m.posted, func(posted finding) bool { return posted.Summary == report.Summary })
		if !differs || m.edits.isAboutToMerge(f.Table) && !isPosted {
			continue
		}
		findings = append(findings, finding{
			Table:   f.Table,
			Summary: report.Summary,
			Details: report.Details,
			Advice:  report.Advice,
			Impact:  report.Impact,
			Edit:    report.Edit,
		})
	}
	return findings
}

func (m *Monitor) reportOn(f *adoptedfile.TrackedFile, configDir string) (report adoptedfile.Report, differs bool) {
	if !f.IsEdited {
		return f.ReportDatabase()
	}
	command := m.adoptCommand(configDir, "--repair")
	if watchedFile := m.config.WatchedElsewhere(f.Table); watchedFile != "" {
		return f.ReportWatched(command, watchedFile), true
	}
	return f.Report(command), true
}

// describeMailAfterEdit returns the effect on mail of a warning about an edited file, or "" if that is not known.
func describeMailAfterEdit(warning api.Warning) string {
	if warning.Impact != api.ImpactOutdated {
		return ""
	}
	return fmt.Sprintf("mail to existing recipients is accepted, but Postfix on %s misses the changes", strings.Join(warning.Nodes, " and "))
}
