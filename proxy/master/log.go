package master

import (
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

// A Log writes lines in the format of the Postfix daemons, to syslog or to postlogd(8). Lines are lost if neither
// is running.
type Log struct {
	Tag     string // the part before the slash, such as postfix
	Process string // the part after the slash, see Options.Process
	PID     int

	PostlogPath string // datagram socket of postlogd(8); empty: use syslog
	PostlogHost string

	mu     sync.Mutex
	syslog *syslog.Writer // guarded by mu
}

// Open connects to syslog, with the facility mail. It must be called before the root directory changes.
func (l *Log) Open() {
	l.connect(syslog.LOG_MAIL)
}

// SetFacility makes later lines go to a facility of syslog, such as "local3". After an error, the facility remains unchanged. Like Open,
// it must be called before the root directory changes.
func (l *Log) SetFacility(name string) error {
	facility, isKnown := facilities[name]
	if !isKnown {
		return fmt.Errorf("unknown syslog_facility %q", name)
	}
	l.connect(facility)
	return nil
}

// connect replaces the connection to syslog, because package syslog cannot change the facility of an existing one.
func (l *Log) connect(facility syslog.Priority) {
	if l.PostlogPath != "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.syslog != nil {
		l.syslog.Close()
	}
	l.syslog, _ = syslog.New(facility|syslog.LOG_INFO, l.Tag+"/"+l.Process) // A host need not run syslog.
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
	} else if l.syslog != nil {
		write(l.syslog, text)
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
