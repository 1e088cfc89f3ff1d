package main

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
)

// A slowLog records lines, each of which takes the same time on the simulated clock.
type slowLog struct {
	delay time.Duration
	lines []logLine
}

func (l *slowLog) write(level slog.Level, text string) {
	time.Sleep(l.delay)
	l.lines = append(l.lines, logLine{level: level, text: text})
}

// countRequests returns how many lines equal the request, and how many requests the log reports as dropped.
func (l *slowLog) countRequests(request string) (written, dropped int) {
	for _, line := range l.lines {
		var count int
		if _, err := fmt.Sscanf(line.text, "%d request lines were dropped", &count); err == nil {
			dropped += count
		}
		if line == (logLine{level: slog.LevelInfo, text: request}) {
			written++
		}
	}
	return written, dropped
}

// TestQueuedLog_Flood ensures that nobody waits for a slow log, that the waiting requests are bounded, that a warning overtakes them, and
// that the log accounts for each request.
func TestQueuedLog_Flood(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		const lineSize = 1024
		const fitting = maxRequestBytes / lineSize
		const droppedByAgent = 7
		request := strings.Repeat("x", lineSize)
		slow := &slowLog{delay: time.Second}
		log := newQueuedLog(slow.write)
		log.printRequest(request)
		synctest.Wait() // The writer is now busy with that line.

		began := time.Now()
		log.PrintRequests(slices.Repeat([]string{request}, 3*fitting), droppedByAgent)
		log.print(slog.LevelWarn, "first warning")
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the callers have waited for %v", waited)
		}
		time.Sleep(10*slow.delay + slow.delay/2) // The writer is now busy with the eleventh line.
		log.print(slog.LevelWarn, "second warning")
		time.Sleep(4 * fitting * slow.delay)
		log.close()

		if slow.lines[1].text != "first warning" || slow.lines[11].text != "second warning" {
			t.Error("a warning has waited for requests")
		}
		if written, dropped := slow.countRequests(request); written != 1+fitting || dropped != 2*fitting+droppedByAgent {
			t.Errorf("%d requests were written, and %d dropped", written, dropped)
		}
	})
}

// TestQueuedLog_ManyWarnings ensures that the waiting warnings are bounded too, and that the log says how many it has lost.
func TestQueuedLog_ManyWarnings(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		slow := &slowLog{delay: time.Millisecond}
		log := newQueuedLog(slow.write)
		log.print(slog.LevelWarn, "first")
		synctest.Wait()
		for range 5 {
			log.print(slog.LevelWarn, strings.Repeat("x", maxMessageBytes/2))
		}
		log.close()
		if len(slow.lines) != 4 || !strings.HasPrefix(slow.lines[3].text, "3 log lines were dropped") {
			t.Errorf("the log has %d lines", len(slow.lines))
		}
	})
}

// TestQueuedLog_Close ensures that an exiting front end does not wait for all requests, but logs how many it has dropped.
func TestQueuedLog_Close(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		const requests = 1000
		slow := &slowLog{delay: 10 * time.Millisecond}
		log := newQueuedLog(slow.write)
		log.PrintRequests(slices.Repeat([]string{"request"}, requests), 0)
		began := time.Now()
		log.close()
		if waited := time.Since(began); waited >= logFlushTimeout {
			t.Fatalf("close has waited for %v", waited)
		}
		if written, dropped := slow.countRequests("request"); written == 0 || written+dropped != requests {
			t.Errorf("%d requests were written, and %d dropped", written, dropped)
		}
	})
}

// TestStandby_Verbose ensures that the standby logs requests with -v, and says that it does not obey the option -c.
func TestStandby_Verbose(t *testing.T) {
	f := newFixture(t)
	f.service.opts.Verbose = true
	f.service.opts.Chroot = true
	f.must(f.newCopy().Save(f.dir))
	f.start()
	f.wantLookup("raft:recipients", "@example.com", kit.StatusRetry)
	f.awaitLog(`lookup table=raft:recipients key="@example.com" status=RETRY`)
	f.awaitLog("outside the chroot jail")
}

// TestStandby_Quiet ensures that the standby logs no key without -v, and mentions no chroot without -c.
func TestStandby_Quiet(t *testing.T) {
	f := newFixture(t)
	f.must(f.newCopy().Save(f.dir))
	f.start()
	f.wantLookup("raft:recipients", "@example.com", kit.StatusRetry)
	f.service.log.printRequest("the last line")
	f.awaitLog("the last line")

	f.mu.Lock()
	defer f.mu.Unlock()
	if all := strings.Join(f.lines, "\n"); strings.Contains(all, "@example.com") || strings.Contains(all, "chroot") {
		t.Errorf("the log has:\n%s", all)
	}
}
