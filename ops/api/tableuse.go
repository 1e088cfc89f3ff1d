package api

import (
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/proxy/proxystats"
)

const (
	// tableWarningPeriod is how long a missing or denied table is reported after Postfix last requested it.
	tableWarningPeriod = time.Hour

	// tableUsePeriod is how long a lookup counts as a use of its table.
	tableUsePeriod = dict.Day
)

// TableUses lists the Postfix services, on all relays, that have used a table within the last day.
// Each agent only knows about requests since it was started.
type TableUses struct {
	Uses   []TableUse `json:"uses"`
	Silent []string   `json:"silent"` // members that did not answer
}

// A TableUse is the last request of one Postfix service for a table.
type TableUse struct {
	Node    string `json:"node"`
	Service string `json:"service"` // as named in master.cf, or "fallback copy"
	Ago     int64  `json:"ago"`     // seconds since the request
}

// LocalTableUses returns the uses of a table that the proxymap server of a node has counted.
func LocalTableUses(node, table string, counts proxystats.Counts) []TableUse {
	uses := []TableUse{}
	for _, service := range counts.Services {
		for _, counted := range service.Tables {
			age := time.Since(counted.Asked)
			if counted.Name != table || age >= tableUsePeriod {
				continue
			}
			uses = append(uses, TableUse{
				Node:    node,
				Service: service.Name,
				Ago:     int64(age.Seconds()),
			})
		}
	}
	return uses
}

// AddProxymap adds the statistics of the proxymap server to the status, and a warning for each
// table that Postfix has recently requested but that is denied or does not exist.
func (s *Status) AddProxymap(machine *fsm.FSM, counts proxystats.Counts) {
	s.Proxymap = counts
	for _, denial := range counts.Denials {
		if time.Since(denial.Last) <= tableWarningPeriod {
			s.AddWarning(deniedTableWarning(denial))
		}
	}
	lastUse := lastUseByTable(counts)
	for _, name := range slices.Sorted(maps.Keys(lastUse)) {
		isRecent := time.Since(lastUse[name]) <= tableWarningPeriod
		if isRecent && !wasDroppedAfter(machine, name, lastUse[name]) {
			s.addIfMissing(machine, name, lastUse[name])
		}
	}
}

// wasDroppedAfter reports whether a table was dropped or renamed after a request for it. That request has not failed, and Postfix may no
// longer need the table.
func wasDroppedAfter(machine *fsm.FSM, name string, requested time.Time) bool {
	records, _ := machine.History().Records(machine.State(), name)
	if len(records) == 0 {
		return false
	}
	last := records[len(records)-1]
	return last.Dropped && last.Time.After(requested)
}

// AddNeededTable adds a warning if a table that the configuration of Postfix names does not exist. Postfix may not have requested it yet.
func (s *Status) AddNeededTable(machine *fsm.FSM, name string) {
	s.addIfMissing(machine, name, time.Time{})
}

// addIfMissing reports a table that does not exist, but only once. lastUse is zero if Postfix has not requested it recently.
func (s *Status) addIfMissing(machine *fsm.FSM, name string, lastUse time.Time) {
	if !s.Ready {
		// A node that is catching up may not know about a new table yet.
		return
	}
	if _, exists := machine.State().Table(name); exists || slices.Contains(s.Missing, name) {
		return
	}
	s.Missing = append(s.Missing, name)
	s.AddWarning(missingTableWarning(machine, name, lastUse))
}

func deniedTableWarning(denial proxystats.Denial) Warning {
	service := denial.Service
	if denial.Instance != "" {
		service += " of " + denial.Instance
	}
	warning := newWarning(WarnDeniedTable, "the service %s denies a table, so the Postfix daemons that need it exit (last at %s)",
		service, denial.Last.Format(time.TimeOnly))
	warning.Since = denial.First
	warning.Cause = denial.Reason
	warning.ConfigDir = denial.Instance
	return warning
}

// lastUseByTable returns the time of the last request for each table, over all services.
func lastUseByTable(counts proxystats.Counts) map[string]time.Time {
	lastUse := map[string]time.Time{}
	for _, service := range counts.Services {
		for _, table := range service.Tables {
			if table.Name != "" && table.Asked.After(lastUse[table.Name]) {
				lastUse[table.Name] = table.Asked
			}
		}
	}
	return lastUse
}

// missingTableWarning returns the warning about a missing table, with what the history knows about
// its fate.
func missingTableWarning(machine *fsm.FSM, name string, lastUse time.Time) Warning {
	warning := newWarning(WarnMissingTable, "Postfix looks up table %s, which does not exist, so mail is deferred", name)
	if !lastUse.IsZero() {
		warning.Text += " (last lookup at " + lastUse.Format(time.TimeOnly) + ")"
	}
	warning.Table = name

	state := machine.State()
	history := machine.History()
	warning.RenamedTo = history.RenamedTo(state, name)
	versions, _ := history.Versions(state, name)
	if len(versions) > 0 {
		warning.Version = versions[len(versions)-1].Before.Version
	}
	return warning
}
