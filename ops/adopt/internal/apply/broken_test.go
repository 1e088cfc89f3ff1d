package apply

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
)

// TestRelay_AwaitThrottledService ensures that a corrected service gets the site's service_throttle_time to start, but not forever.
func TestRelay_AwaitThrottledService(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		for throttle, wantError := range map[string]string{"5m": "", "300": "", "60s": "does not work"} {
			startsAt := time.Now().Add(5 * time.Minute)
			var announced []string
			relay := &Relay{
				Host:   adopttest.Host(t, "", "service_throttle_time = "+throttle),
				config: Config{OnStage: func(name string) { announced = append(announced, name) }},
				postfix: adopttest.Scripted(func(string, []string, string) (string, string, error) {
					if time.Now().Before(startsAt) {
						return "", "postmap: fatal: query error\n", errors.New("exit status 1")
					}
					return probeKey + "\tpostraft\n", "", nil
				}),
			}
			err := relay.awaitThrottledService(t.Context(), &diff.Change{Broken: []string{"proxymap"}})
			adopttest.WantError(t, throttle, err, wantError)
			adopttest.WantLines(t, throttle, announced, "service_throttle_time")
		}
	})
}

// TestRelay_AwaitDisabledService ensures that no time is allowed for a service that main.cf turns off, and that the error says so.
func TestRelay_AwaitDisabledService(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relay := &Relay{
			Host:   adopttest.Host(t, "", "master_service_disable = proxymap/unix"),
			config: Config{OnStage: func(name string) { t.Errorf("announced: %s", name) }},
			postfix: adopttest.Scripted(func(string, []string, string) (string, string, error) {
				return "", "postmap: fatal: query error\n", errors.New("exit status 1")
			}),
		}
		err := relay.awaitThrottledService(t.Context(), &diff.Change{Broken: []string{"proxymap"}})
		adopttest.WantError(t, "the wait", err, "master_service_disable")
	})
}

// TestStagesWhileRunning_Broken ensures that a revert removes a broken front end before it waits for old processes, and a working one
// only afterwards.
func TestStagesWhileRunning_Broken(t *testing.T) {
	t.Parallel()
	postfix := newStoppedPostfix(t)
	_, _, err := migrateStopped(t, postfix, "")
	adopttest.Must(t, err)
	relay := openStopped(t, postfix, "")
	revert, err := plan.ForRevert(relay.Host, optionsFor(postfix))
	adopttest.Must(t, err)
	change := diff.ForRevert(revert, relay.config.Steps).Edits

	change.Broken = []string{"proxywrite"}
	stages, err := relay.stagesWhileRunning(t.Context(), relay.transitionToOriginals(revert, change))
	adopttest.Must(t, err)
	adopttest.WantList(t, "with a broken proxywrite", describeStages(relay, stages),
		[]string{"front ends: 2, tests", "front ends: 1, drains", "front ends: 0", "front ends: 0, tests"})

	_, err = stages[0].Recover(t.Context(), errors.New("an original table fails"))
	adopttest.WantFailure(t, err, "an original table fails")

	stages, err = stages[0].Recover(t.Context(), errServiceFailed)
	adopttest.Must(t, err)
	adopttest.WantList(t, "after a failed test of proxymap", describeStages(relay, stages),
		[]string{"front ends: 0, tests, drains", "front ends: 0, tests", "remove what Postfix no longer needs", "record the removal"})
}

// describeStages says for each stage how many front ends master.cf has, and what it then does. Other stages get only their name.
func describeStages(relay *Relay, stages []rollout.Stage) []string {
	var lines []string
	for _, stage := range stages {
		masterCF, changesPostfix := stage.Files[relay.Host.Settings.Path("master.cf")]
		if !changesPostfix {
			lines = append(lines, stage.Name)
			continue
		}
		line := fmt.Sprint("front ends: ", strings.Count(string(masterCF), "postraft_proxymap"))
		if stage.Verify != nil {
			line += ", tests"
		}
		if stage.Drain != nil {
			line += ", drains"
		}
		lines = append(lines, line)
	}
	return lines
}
