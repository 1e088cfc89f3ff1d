package master

import (
	"cmp"
	"fmt"
	"log/slog"
	"log/syslog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"
)

// LevelFatal is for the error that ends the process. Postfix logs it as "fatal:".
const LevelFatal = slog.LevelError + 4

// maxLogText is the number of bytes after which a line is cut. postlogd(8) reads datagrams of up to 4096 bytes.
const maxLogText = 2000

// reconnectPause follows a line that syslog did not take. It saves a flood of lines from trying to connect one by one, and is short because
// the lines of that time are lost.
const reconnectPause = 100 * time.Millisecond

// facilities has the values that syslog_facility can have.
var facilities = map[string]syslog.Priority{
	"auth":     syslog.LOG_AUTH,
	"authpriv": syslog.LOG_AUTHPRIV,
	"cron":     syslog.LOG_CRON,
	"daemon":   syslog.LOG_DAEMON,
	"ftp":      syslog.LOG_FTP,
	"kern":     syslog.LOG_MAIL, // Its number is 0, which syslog(3) replaces with the default. So Postfix logs to mail too.
	"local0":   syslog.LOG_LOCAL0,
	"local1":   syslog.LOG_LOCAL1,
	"local2":   syslog.LOG_LOCAL2,
	"local3":   syslog.LOG_LOCAL3,
	"local4":   syslog.LOG_LOCAL4,
	"local5":   syslog.LOG_LOCAL5,
	"local6":   syslog.LOG_LOCAL6,
	"local7":   syslog.LOG_LOCAL7,
	"lpr":      syslog.LOG_LPR,
	"mail":     syslog.LOG_MAIL,
	"news":     syslog.LOG_NEWS,
	"syslog":   syslog.LOG_SYSLOG,
	"user":     syslog.LOG_USER,
	"uucp":     syslog.LOG_UUCP,
}

// A Log writes lines in the format of the Postfix daemons, to syslog or to postlogd(8). Lines are lost while neither is running, and
// logging resumes when it returns.
type Log struct {
	Tag     string // the part before the slash, such as postfix; after Open, only SetTag may change it
	Process string // the part after the slash, see Options.Process
	PID     int

	PostlogPath string // datagram socket of postlogd(8); empty: use syslog
	PostlogHost string

	// The socket of syslog. Only tests set these fields; package syslog otherwise finds the socket of the host.
	syslogNetwork string
	syslogAddress string

	mu          sync.Mutex      // guards Tag and the fields below
	facility    syslog.Priority // zero means mail
	syslog      *syslog.Writer  // nil while there is no connection
	pausedUntil time.Time       // lines before this time are dropped without an attempt to connect
}

// Open connects to syslog, with the facility mail. It must be called before the root directory changes.
func (l *Log) Open() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.connectLocked()
}

// SetFacility makes later lines go to a facility of syslog, such as "local3". After an error, the facility remains unchanged. Like Open,
// it must be called before the root directory changes.
func (l *Log) SetFacility(name string) error {
	facility, isKnown := facilities[name]
	if !isKnown {
		return fmt.Errorf("unknown syslog_facility %q", name)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.facility = facility
	l.connectLocked()
	return nil
}

// SetTag changes Tag for later lines. Like Open, it must be called before the root directory changes.
func (l *Log) SetTag(tag string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Tag = tag
	l.connectLocked()
}

// connectLocked replaces the connection to syslog, because package syslog cannot change the facility or the tag of an existing one. A
// failure is no error, because a host need not run syslog, and the next line tries again.
func (l *Log) connectLocked() {
	if l.PostlogPath != "" {
		return
	}
	l.disconnectLocked()
	priority := cmp.Or(l.facility, syslog.LOG_MAIL) | syslog.LOG_INFO
	l.syslog, _ = syslog.Dial(l.syslogNetwork, l.syslogAddress, priority, l.Tag+"/"+l.Process)
}

func (l *Log) disconnectLocked() {
	if l.syslog != nil {
		l.syslog.Close()
		l.syslog = nil
	}
}

// Print writes one line. It blocks for as long as the receiver stalls. A timeout would lose a warning just because less important lines
// have filled the socket.
func (l *Log) Print(level slog.Level, text string) {
	word, write := "", (*syslog.Writer).Info
	switch {
	case level >= LevelFatal:
		word, write = "fatal: ", (*syslog.Writer).Crit
	case level >= slog.LevelError:
		word, write = "error: ", (*syslog.Writer).Err
	case level >= slog.LevelWarn:
		word, write = "warning: ", (*syslog.Writer).Warning
	}
	text = printable(word + text)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.PostlogPath != "" {
		l.postlog(text)
	} else {
		l.writeSyslogLocked(write, text)
	}
}

// writeSyslogLocked sends a line with a method of syslog.Writer, and connects first if necessary.
func (l *Log) writeSyslogLocked(write func(*syslog.Writer, string) error, text string) {
	if l.syslog == nil {
		if time.Now().Before(l.pausedUntil) {
			return
		}
		l.connectLocked()
	}
	if l.syslog == nil || write(l.syslog, text) != nil {
		l.disconnectLocked() // The writer has tried to reconnect already, and would do so for each further line.
		l.pausedUntil = time.Now().Add(reconnectPause)
	}
}

func (l *Log) postlog(text string) {
	conn, err := net.Dial("unixgram", l.PostlogPath)
	if err != nil {
		return
	}
	defer conn.Close()
	host, _, _ := strings.Cut(l.PostlogHost, ".")
	conn.Write([]byte(time.Now().Format(time.Stamp) + " " + host + " " + l.Tag + "/" + l.Process + "[" +
		strconv.Itoa(l.PID) + "]: " + text))
}

// printable replaces control characters, as Postfix does, and shortens long text.
func printable(text string) string {
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
	if len(text) > maxLogText {
		text = strings.ToValidUTF8(text[:maxLogText], "")
	}
	return text
}
