package packaging

// This file runs each alert through the course of its fault: a blip of one minute, an outage, and the recovery.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

// healthyMinutes precede each fault.
const healthyMinutes = 15

// A course returns the sample of a series in a minute. failed counts the minutes of the fault so far.
type course func(minute, failed int, isFailing bool) string

// gauge returns the course of a gauge. The value "stale" means that there is no sample.
func gauge(healthy, failing string) course {
	return func(_, _ int, isFailing bool) string {
		if isFailing {
			return failing
		}
		return healthy
	}
}

// counter is the course of a counter that grows only during the fault.
func counter(_, failed int, _ bool) string {
	return fmt.Sprint(failed)
}

// age is the course of a gauge with the seconds that the fault has lasted.
func age(_, failed int, isFailing bool) string {
	if isFailing {
		return fmt.Sprint(60 * failed)
	}
	return "0"
}

// lastSuccess is the course of a timestamp that stands still during the fault.
func lastSuccess(minute, failed int, isFailing bool) string {
	if isFailing {
		return fmt.Sprint(60 * (minute - failed))
	}
	return fmt.Sprint(60 * minute)
}

// An alertFault describes the fault of one alert. Times are in minutes.
type alertFault struct {
	series      map[string]course
	outage      int  // how long the fault lasts; 0 means 20
	lingers     int  // how long the alert may outlast the fault
	firesAtOnce bool // a single event deserves the alert
}

func faultOf(series string, values course) alertFault {
	return alertFault{series: map[string]course{series: values}}
}

func eventFault(event string, lingers int) alertFault {
	return alertFault{series: map[string]course{`postraft_events_total{event="` + event + `"}`: counter}, lingers: lingers}
}

func singleEventFault(event string, lingers int) alertFault {
	fault := eventFault(event, lingers)
	fault.firesAtOnce = true
	return fault
}

func alertFaults() map[string]alertFault {
	return map[string]alertFault{
		"PostraftDown":            faultOf("up{}", gauge("1", "0")),
		"PostraftNotReady":        faultOf("postraft_ready{}", gauge("1", "0")),
		"PostraftNoLeader":        faultOf("postraft_raft_leader_known{}", gauge("1", "0")),
		"PostraftStale":           faultOf("postraft_staleness_seconds{}", age),
		"PostraftMemberFailed":    faultOf(`postraft_members{state="failed"}`, gauge("0", "1")),
		"PostraftMemberFault":     faultOf("postraft_alarms{}", gauge("0", "1")),
		"PostraftDiskFailing":     faultOf("postraft_disk_failing{}", gauge("0", "1")),
		"PostraftBehind":          faultOf("postraft_behind_entries{}", gauge("0", "5000")),
		"PostraftClockWrong":      faultOf("postraft_clock_offset_seconds{}", gauge("0", "-60")),
		"PostraftTableMissing":    faultOf(`postraft_table_missing{table="t"}`, gauge("stale", "1")),
		"PostraftTableStale":      faultOf(`postraft_table_stale_seconds{table="t"}`, age),
		"PostraftTaskFails":       faultOf(`postraft_tasks_failing{setting="source"}`, gauge("0", "1")),
		"PostraftWarnings":        faultOf("postraft_warnings{}", gauge("0", "1")),
		"PostraftNodeDiffers":     singleEventFault("digest_mismatch", 60),
		"PostraftRestartedItself": singleEventFault("healed", 60),
		"PostraftStrangers":       singleEventFault("stranger", 15),
		"PostraftDiskSlow":        eventFault("disk_slow", 60),
		"PostraftElections":       eventFault("election", 60),
		"PostraftPostfixDisconnected": {
			series: map[string]course{"postraft_postfix_disconnected{}": gauge("0", "1")},
		},
		"PostraftVotersMissing": {
			series: map[string]course{"postraft_raft_voters{}": gauge("3", "2"), "postraft_raft_voters_wanted{}": gauge("3", "3")},
		},
		"PostraftWriteRetries": {
			series:  map[string]course{`postraft_updates_total{result="retry"}`: counter, `postraft_deletes_total{result="retry"}`: gauge("0", "0")},
			lingers: 2,
		},
		"PostraftLookupRetries": {
			series:  map[string]course{`postraft_lookups_total{table="t",result="retry"}`: counter},
			lingers: 2,
		},
		"PostraftDenials": {
			series:      map[string]course{`postraft_denials_total{table="t"}`: counter},
			lingers:     10,
			firesAtOnce: true,
		},
		"PostraftCertificateExpires": {
			series:      map[string]course{"postraft_certificate_expiry_timestamp_seconds{}": gauge("99999999", "86400")},
			firesAtOnce: true,
		},
		"PostraftSnapshotTooOld": {
			series: map[string]course{
				"postraft_snapshot_current_timestamp_seconds{}": lastSuccess,
				"postraft_snapshot_interval_seconds{}":          gauge("60", "60"),
			},
		},
		"PostraftVersionsDiffer": {
			series: map[string]course{`postraft_build_info{version="1"}`: gauge("1", "1"), `postraft_build_info{version="2"}`: gauge("stale", "1")},
			outage: 25 * 60,
		},
	}
}

// lasting returns a test without queries in which the fault lasts some minutes, and the minute in which its alert must have ended.
func (f alertFault) lasting(minutes int) (test promtoolTest, end int) {
	end = healthyMinutes + minutes + f.lingers + 1
	test.Interval = "1m"
	for series, values := range f.series {
		var samples []string
		for minute := range end + 1 {
			failed := min(max(minute-healthyMinutes, 0), minutes)
			samples = append(samples, values(minute, failed, failed > 0 && minute <= healthyMinutes+minutes))
		}
		series = strings.Replace(series, "{", `{job="postraft",instance="mx1",`, 1)
		test.Series = append(test.Series, promtoolSeries{Series: series, Values: strings.Join(samples, " ")})
	}
	return test, end
}

// tests returns the tests of an alert for a blip, and for an outage with its recovery.
func (f alertFault) tests(alert string) []promtoolTest {
	firing := fmt.Sprintf(`ALERTS{alertname=%q,alertstate="firing"}`, alert)
	blip, end := f.lasting(1)
	hasFired := fmt.Sprintf("max_over_time(%s[%dm])", firing, end)
	if f.firesAtOnce {
		hasFired = "absent(" + hasFired + ")"
	}
	blip.Queries = []promtoolQuery{{Expr: hasFired, Time: fmt.Sprint(end, "m")}}

	minutes := cmp.Or(f.outage, 20)
	outage, end := f.lasting(minutes)
	outage.Queries = []promtoolQuery{
		{Expr: firing, Time: fmt.Sprint(healthyMinutes, "m")},
		{Expr: "absent(" + firing + ")", Time: fmt.Sprint(healthyMinutes+minutes, "m")},
		{Expr: firing, Time: fmt.Sprint(end, "m")},
	}
	return []promtoolTest{blip, outage}
}

// TestAlerts_BlipOutageRecovery ensures that each alert ignores a blip, fires in an outage, and ends with the recovery.
func TestAlerts_BlipOutageRecovery(t *testing.T) {
	t.Parallel()
	const start = "      - alert: "
	header, rules, _ := strings.Cut(distFile(t, "prometheus/postraft.rules.yml"), start)
	dir := t.TempDir()
	args := []string{"test", "rules"}
	for rule := range strings.SplitSeq(rules, start) {
		alert, _, _ := strings.Cut(rule, "\n")
		fault, isKnown := alertFaults()[alert]
		if !isKnown {
			t.Fatalf("the alert %s has no fault in this test", alert)
		}

		// Each rule gets a file of its own, because evaluating all of them in every test is slow.
		file := promtoolFile{RuleFiles: []string{alert + ".yml"}, Tests: fault.tests(alert)}
		encoded, err := json.Marshal(file) // JSON is YAML too.
		kit.Must(t, err)
		clitest.WriteFile(t, filepath.Join(dir, alert+".yml"), []byte(header+start+rule))
		clitest.WriteFile(t, filepath.Join(dir, alert+".test.yml"), encoded)
		args = append(args, filepath.Join(dir, alert+".test.yml"))
	}
	runPromtool(t, args...)
}
