package logging

// systemd stores what a service writes to standard error in its journal, by default with the priority "info". This file puts a prefix such
// as "<3>" before each line, so that "journalctl -p err" finds the errors.

import (
	"fmt"
	"io"
	"log/syslog"
	"os"
	"slices"
	"syscall"
)

// isJournal reports whether systemd has connected a stream to its journal. A process may inherit
// JOURNAL_STREAM with another standard error, so the device and inode must match: see systemd.exec(5).
func isJournal(stream io.Writer, environ []string) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && slices.Contains(environ, fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino))
}

// ErrorPrefix returns what must precede a line on stderr so that the journal stores it as an error.
// It returns "" if stderr is not connected to the journal.
func ErrorPrefix(stderr io.Writer, environ []string) string {
	if !isJournal(stderr, environ) {
		return ""
	}
	return journalPrefix(syslog.LOG_ERR)
}

// journalPrefix returns a priority in the notation of sd-daemon(3).
func journalPrefix(priority syslog.Priority) string {
	return fmt.Sprintf("<%d>", priority)
}

// A journalWriter marks each line of the log with the priority of its level.
type journalWriter struct {
	stream io.Writer
}

// Write implements io.Writer for one line of the log.
func (w journalWriter) Write(line []byte) (int, error) {
	_, err := io.WriteString(w.stream, journalPrefix(priorityOf(line))+string(line))
	if err != nil {
		return 0, err
	}
	return len(line), nil
}
