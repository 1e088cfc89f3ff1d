package adopted

// An edit of an original file has no effect until somebody merges it, and its author gets no error. This file describes such an edit for
// the status: what has changed, how to merge it, and what becomes of the mail until then.

import (
	"fmt"
	"strings"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
)

// editFinding returns the finding for an original file that has an edit which its table lacks.
func (m *Monitor) editFinding(f *adoptedfile.TrackedFile, configDir string) finding {
	command := m.adoptCommand(configDir, "--repair")
	report := f.Report(command)
	table := m.config.Table(f.Table)
	watchedFile := m.config.WatchedElsewhere(f.Table)
	if watchedFile != "" {
		report = f.ReportWatched(command, watchedFile)
	} else if table != nil && table.Base() != nil {
		report = f.ReportDeployed(command)
	}
	found := finding{
		Table:   f.Table,
		Summary: report.Summary,
		Details: report.Details,
		Advice:  report.Advice,
		Impact:  report.Impact,
		Edit:    report.Edit,
	}

	additions := f.Additions()
	if additions != nil && m.config.EditGuard != nil {
		found.Impact = m.config.EditGuard.ImpactOf(m.newEdit(f, additions))
	}
	if found.Impact == api.ImpactNewDeferred {
		found.Details += "; that relay defers mail for the added recipients"
	}
	return found
}

// describeMailAfterEdit returns the effect on mail of a warning about an edited file, or "" if that is not known.
func describeMailAfterEdit(warning api.Warning) string {
	missesChanges := fmt.Sprintf("known mail flows, but Postfix on %s misses the changes", strings.Join(warning.Nodes, " and "))
	switch warning.Impact {
	case api.ImpactOutdated:
		return missesChanges
	case api.ImpactNewDeferred:
		return missesChanges + ", and defers the recipients that they add; relays without the edit reject them"
	case api.ImpactRejected:
		return missesChanges + ", and may reject the recipients that they add"
	default:
		return ""
	}
}
