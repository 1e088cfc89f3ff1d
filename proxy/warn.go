package proxy

import (
	"fmt"
	"strings"
)

const (
	maxCauses = 100 // maximum number of different warnings within a minute

	maxLoggedName = 512 // maximum length of a table name in the log, in bytes
)

// warn logs a warning unless there was one with the same cause and table within a minute. The text must not contain
// keys or values.
func (c *conn) warn(cause, table, format string, args ...any) {
	c.s.warn(c.svc, cause+" "+shortened(table), format, args...)
}

func (s *Server) warn(svc *Service, cause, format string, args ...any) {
	if !s.warnings.Allow(svc.Instance + " " + svc.Name + " " + cause) {
		return
	}
	text := fmt.Sprintf(format, args...)
	s.cfg.Logger.Warn(text, "service", svc.Name)
	if svc.Warn != nil {
		svc.Warn(text)
	}
}

// shortened cuts a name that is too long for the log.
func shortened(name string) string {
	if len(name) > maxLoggedName {
		return strings.ToValidUTF8(name[:maxLoggedName], "") + "..."
	}
	return name
}
