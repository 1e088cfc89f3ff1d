package route

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// CheckNextHop returns why the daemon smtp(8) or lmtp(8) exits with a fatal error when it is given a next hop, or nil if it does not. The
// error completes the sentence "The next hop is invalid, because". See smtp_connect.c and host_port.c.
func CheckNextHop(daemon, nexthop string) error {
	if daemon == "lmtp" {
		if strings.HasPrefix(nexthop, "unix:") {
			return nil
		}
		nexthop = strings.TrimPrefix(nexthop, "inet:")
	}
	for _, destination := range dict.Words(nexthop) {
		if err := checkHostPort(destination); err != nil {
			return err
		}
	}
	return nil
}

// checkHostPort checks host, host:port, [host] or [host]:port.
func checkHostPort(text string) error {
	host := text
	port := ""
	if inner, isBracketed := strings.CutPrefix(text, "["); isBracketed {
		var isClosed bool
		host, port, isClosed = strings.Cut(inner, "]")
		if !isClosed {
			return errors.New(`"]" is missing`)
		}
		if port != "" && port[0] != ':' {
			return errors.New(`only ":" and a port may follow "]"`)
		}
		port = strings.TrimPrefix(port, ":")
		if len(host) > len("ipv6:") && strings.EqualFold(host[:len("ipv6:")], "ipv6:") {
			host = host[len("ipv6:"):]
		}
	} else if before, after, hasPort := strings.CutLast(text, ":"); hasPort {
		host = before
		port = after
	}

	if _, err := netip.ParseAddr(host); err != nil && !mailaddr.IsHostname(host) {
		return fmt.Errorf("%q is not a hostname or an IP address", host)
	}
	return checkPort(port)
}

// checkPort checks the number or the name of a port. An empty one stands for the default.
func checkPort(port string) error {
	if number, err := strconv.Atoi(port); err == nil {
		if number < 1 || number > 65535 {
			return fmt.Errorf("%d is not a port", number)
		}
		return nil
	}
	switch port {
	case "", "smtp", "smtps", "ssmtp", "submission", "submissions", "lmtp":
		return nil // The relay knows these even if this host lacks /etc/services.
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return fmt.Errorf("%q is not the name of a port", port)
	}
	return nil
}
