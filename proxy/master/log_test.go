package master

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestLog_Postlog ensures that lines for postlogd(8) look like those of Postfix's own daemons, and that a missing one
// holds nobody up.
func TestLog_Postlog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	log := &Log{Tag: "postfix", Process: "postraft-proxymap", PID: 42, PostlogHost: "mx.example.com", PostlogPath: path}
	log.Open()
	log.Print(slog.LevelInfo, "nobody hears it")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, tt := range []struct {
		level      slog.Level
		text, want string
	}{
		{slog.LevelInfo, "agent is back", "agent is back"},
		{slog.LevelWarn, "away", "warning: away"},
		{slog.LevelError, "lost", "error: lost"},
		{LevelFatal, "no tables", "fatal: no tables"},
		{slog.LevelInfo, "one\ntwo\x00\xff", "one?two??"},
		{slog.LevelInfo, strings.Repeat("é", 3000), strings.Repeat("é", 1000)},
	} {
		log.Print(tt.level, tt.text)
		buf := make([]byte, 8192)
		conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		n, err := conn.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		stamp, text := string(buf[:len(time.Stamp)]), string(buf[len(time.Stamp):n])
		if _, err := time.Parse(time.Stamp, stamp); err != nil {
			t.Errorf("time %q", stamp)
		}
		if want := " mx postfix/postraft-proxymap[42]: " + tt.want; text != want {
			t.Errorf("got  %q\nwant %q", text, want)
		}
	}
}

// TestLog_SyslogReturns ensures that a log resumes with its facility and its tag, whether syslog was down at the start or has stopped
// later, and that it does not try to connect for each line.
func TestLog_SyslogReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "log")
		log := &Log{Tag: "postfix", Process: "postraft_proxymap", syslogNetwork: "unixgram", syslogAddress: path}
		log.Open()
		if err := log.SetFacility("local3"); err != nil {
			t.Fatal(err)
		}
		log.SetTag("postfix/proxywrite")

		for range 2 {
			log.Print(slog.LevelWarn, "while syslog is down")
			server, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
			if err != nil {
				t.Fatal(err)
			}
			log.Print(slog.LevelWarn, "during the pause")
			time.Sleep(reconnectPause)
			log.Print(slog.LevelWarn, "after the pause")

			const local3Warning = "<156>"
			line := firstLine(t, server)
			if !strings.HasPrefix(line, local3Warning) || !strings.Contains(line, " postfix/proxywrite/postraft_proxymap[") ||
				!strings.HasSuffix(line, "]: warning: after the pause\n") {
				t.Errorf("syslog has received %q", line)
			}
			server.Close()
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// firstLine returns the oldest datagram that a server has received. It sends one itself, so that it need not wait if there is none.
func firstLine(t *testing.T, server *net.UnixConn) string {
	t.Helper()
	if _, err := server.WriteTo([]byte("no line"), server.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 4096)
	n, err := server.Read(buffer)
	if err != nil {
		t.Fatal(err)
	}
	return string(buffer[:n])
}
