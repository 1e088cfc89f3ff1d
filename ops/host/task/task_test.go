package task_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/host/task"
)

// TestEvery ensures that a task runs at once, then at a fixed rate, and not after its context has ended.
func TestEvery(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()
		start := time.Now()
		var calls []time.Duration
		task.Every(ctx, time.Minute, func() {
			calls = append(calls, time.Since(start))
			wait.Sleep(ctx, 45*time.Second)
		})

		if !slices.Equal(calls, []time.Duration{0, time.Minute, 2 * time.Minute}) {
			t.Errorf("the calls are at %v", calls)
		}
		if elapsed := time.Since(start); elapsed != 150*time.Second {
			t.Errorf("Every returns after %v", elapsed)
		}
	})
}

// TestWarnings_Report ensures that a failure is one warning from its first error to the next success, and that repeats are not logged.
func TestWarnings_Report(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var log strings.Builder
		warnings := &task.Warnings{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		first := task.Failure{Setting: "watch_file", Effect: "cannot import a"}
		second := task.Failure{Setting: "watch_file", Effect: "cannot import b"}
		start := time.Now()

		warnings.Report(first, errors.New("disk full"))
		warnings.Report(first, errors.New("disk full"))
		warnings.Report(second, api.Errorf(api.Retry, "no leader"))
		time.Sleep(time.Minute)
		warnings.Report(first, errors.New("line 1\nline 2"))
		warnings.Report(second, nil)

		list := warnings.List()
		if len(list) != 1 || list[0].Text != first.Effect || !list[0].Since.Equal(start) {
			t.Fatalf("the warnings are %+v", list)
		}
		if !strings.HasPrefix(list[0].Cause, "line 1; line 2") {
			t.Errorf("the cause is %q", list[0].Cause)
		}
		if strings.Count(log.String(), "level=WARN") != 2 || strings.Count(log.String(), "level=INFO") != 1 {
			t.Errorf("the log has:\n%s", &log)
		}
	})
}

// TestJobs_Reconcile ensures that only changed jobs are restarted, and that a job starts after its slow predecessor has ended.
func TestJobs_Reconcile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		eventCh := make(chan string, 10)
		run := func(ctx context.Context, settings string) {
			eventCh <- "+" + settings
			<-ctx.Done()
			time.Sleep(time.Second)
			eventCh <- "-" + settings
		}
		var jobs task.Jobs[string]
		for _, wanted := range []map[string]string{{"a": "a1"}, {"a": "a1", "b": "b1"}, {"a": "a1", "b": "b2"}, {"b": "b2"}} {
			jobs.Reconcile(t.Context(), wanted, run)
			time.Sleep(time.Minute)
		}
		jobs.Stop()
		close(eventCh)

		var events []string
		for event := range eventCh {
			events = append(events, event)
		}
		if got := strings.Join(events, " "); got != "+a1 +b1 -b1 +b2 -a1 -b2" {
			t.Errorf("the events are %s", got)
		}
	})
}
