package main

// A queuedLog writes to the mail log in the background. It has one bounded queue for warnings, and one for the lines that -v logs for each
// request. synctest.Test runs a test on a simulated clock, so the delays here take no real time.
//
// The "standby" is the front end while the agent is down. It answers from a copy of the tables on disk, which f.newCopy makes.

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cmd/internal/kit"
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

const (
	floodLineBytes = 1024
	queueCapacity  = maxRequestBytes / floodLineBytes // in lines
	floodLines     = 3 * queueCapacity
)

func floodLine() string {
	return strings.Repeat("x", floodLineBytes)
}

// newBusyLog returns a log whose writer has just begun to write one floodLine. Each line takes a second.
func newBusyLog() (*queuedLog, *slowLog) {
	slow := &slowLog{delay: time.Second}
	log := newQueuedLog(slow.write)
	log.printRequest(floodLine())
	synctest.Wait()
	return log, slow
}

// drainAndClose gives the writer the time for more lines than were ever logged, and closes the log.
func drainAndClose(log *queuedLog, slow *slowLog) {
	time.Sleep((floodLines + queueCapacity) * slow.delay)
	log.close()
}

// TestQueuedLog_FloodBlocksNobody ensures that no caller waits for a slow log, even if the queue is full.
func TestQueuedLog_FloodBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, slow := newBusyLog()
		began := time.Now()
		log.PrintRequests(slices.Repeat([]string{floodLine()}, floodLines), 0)
		log.print(slog.LevelWarn, "a warning")
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the callers have waited for %v", waited)
		}
		drainAndClose(log, slow)
	})
}

// TestQueuedLog_WarningOvertakesFlood ensures that a warning directly follows the line that is being written.
func TestQueuedLog_WarningOvertakesFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const earlyPosition, latePosition = 1, 11 // of the two warnings in the log, counted from 0
		log, slow := newBusyLog()
		log.PrintRequests(slices.Repeat([]string{floodLine()}, floodLines), 0)
		log.print(slog.LevelWarn, "early warning")
		time.Sleep(latePosition*slow.delay - slow.delay/2) // The writer is now halfway through the line before latePosition.
		log.print(slog.LevelWarn, "late warning")
		drainAndClose(log, slow)

		if slow.lines[earlyPosition].text != "early warning" || slow.lines[latePosition].text != "late warning" {
			t.Error("a warning has waited for requests")
		}
	})
}

// TestQueuedLog_FloodIsCounted ensures that the queue is bounded, and that the log reports all lines that it or the agent has dropped.
func TestQueuedLog_FloodIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			droppedByAgent = 7
			wantWritten    = 1 + queueCapacity // the line of newBusyLog, and a full queue
			wantDropped    = floodLines - queueCapacity + droppedByAgent
		)
		log, slow := newBusyLog()
		log.PrintRequests(slices.Repeat([]string{floodLine()}, floodLines), droppedByAgent)
		log.print(slog.LevelWarn, "a warning") // A warning must not displace a request.
		drainAndClose(log, slow)

		if written, dropped := slow.countRequests(floodLine()); written != wantWritten || dropped != wantDropped {
			t.Errorf("%d requests were written and %d dropped, want %d and %d", written, dropped, wantWritten, wantDropped)
		}
	})
}

// TestQueuedLog_ManyWarnings ensures that the waiting warnings are bounded too, and that the log says how many it has lost.
func TestQueuedLog_ManyWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &slowLog{delay: time.Millisecond}
		log := newQueuedLog(slow.write)
		log.print(slog.LevelWarn, "first")
		synctest.Wait()
		for range 5 {
			log.print(slog.LevelWarn, strings.Repeat("x", maxMessageBytes/2))
		}
		log.close()
		// The log has "first", the two warnings that fill the queue, and the count of the other three.
		if len(slow.lines) != 4 || !strings.HasPrefix(slow.lines[3].text, "3 log lines were dropped") {
			t.Errorf("the log has %d lines", len(slow.lines))
		}
	})
}

// TestQueuedLog_Close ensures that an exiting front end does not wait for all requests, but logs how many it has dropped.
func TestQueuedLog_Close(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
