package settings

// This file reports three settings of smtp(8) that are often forgotten when a relay host is added:
//
//	relayhost = [smtp.example.com]:465           needs smtp_tls_wrappermode = yes
//	smtp_tls_wrappermode = yes                   needs smtp_tls_security_level = encrypt
//	smtp_sasl_password_maps = hash:/etc/...      needs smtp_sasl_auth_enable = yes
//
// All are remarks, because a server may speak plain SMTP on port 465, and a transport or a password may be left over.

import (
	"fmt"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/check/internal/findings"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// implicitTLSPort matches a next hop on port 465, where a server expects TLS from the first byte (RFC 8314).
var implicitTLSPort = regexp.MustCompile(`(?i):(465|smtps|ssmtp|submissions)$`)

// loopbackHost matches a next hop on this host, where a tunnel such as stunnel may add the TLS.
var loopbackHost = regexp.MustCompile(`(?i)^\[?(localhost[\]:]|127\.|(ipv6:)?::1\])`)

func (c *Checker) auditClientSettings(routes mta.Routes) {
	written, _ := mta.ReadSettings(c.Config.Dir()) // AuditMainCF reports the error, and a remark needs no line.
	for _, route := range routes.All() {
		c.checkWrapperMode(route, written)
	}
	c.checkWrapperLevel(written)
	c.checkAuthEnabled(written)
}

// checkWrapperMode checks one route of the form transport:nexthop.
func (c *Checker) checkWrapperMode(route string, written mta.WrittenSettings) {
	transport, hops, _ := strings.Cut(route, ":")
	var at maincf.Assignment
	if hops == c.Config.Value("relayhost") {
		at = written.Find("relayhost", "")
	}
	if transport == "" {
		// This is a relay host. Its transport is known only if it does not depend on the sender.
		if c.Config.Value("sender_dependent_default_transport_maps") != "" && hops != c.Config.Value("relayhost") {
			return
		}
		transport = c.Config.Value("default_transport")
	}
	client := c.Config.Transport(strings.TrimSuffix(transport, ":"))
	if client == nil || client.Command() != "smtp" || maincf.IsYes(client.Value("smtp_tls_wrappermode")) {
		return
	}
	for _, hop := range dict.Words(hops) {
		if implicitTLSPort.MatchString(hop) && !loopbackHost.MatchString(hop) {
			const format = "%s is on port 465, but smtp_tls_wrappermode is off for %s, so mail to it times out and is deferred"
			hint := "use port 587, or set smtp_tls_wrappermode = yes and smtp_tls_security_level = encrypt for that transport"
			c.remark(at, fmt.Sprintf(format, findings.Shorten(hop), client), hint)
		}
	}
}

// checkWrapperLevel reports the first SMTP client that has wrapper mode without mandatory TLS. A policy table may supply that.
func (c *Checker) checkWrapperLevel(written mta.WrittenSettings) {
	for _, client := range c.Config.Services() {
		isWrapped := client.Command() == "smtp" && maincf.IsYes(client.Value("smtp_tls_wrappermode"))
		if !isWrapped || c.mayHaveEntries(client.Value("smtp_tls_policy_maps")) {
			continue
		}
		level := strings.ToLower(client.Value("smtp_tls_security_level"))
		if level == "none" || level == "may" || level == "" && !maincf.IsYes(client.Value("smtp_enforce_tls")) {
			message := fmt.Sprintf("smtp_tls_wrappermode is on for %s, but TLS is not mandatory, so Postfix defers its mail", client)
			c.remark(written.Find("smtp_tls_wrappermode", client.String()), message, "set smtp_tls_security_level = encrypt for that transport")
			return
		}
	}
}

// checkAuthEnabled reports passwords that no SMTP client uses.
func (c *Checker) checkAuthEnabled(written mta.WrittenSettings) {
	var idle *conf.Service
	for _, client := range c.Config.Services() {
		if client.Command() != "smtp" || client.Value(passwordMaps) == "" {
			continue
		}
		if maincf.IsYes(client.Value("smtp_sasl_auth_enable")) {
			return
		}
		if c.mayHaveEntries(client.Value(passwordMaps)) {
			idle = client
		}
	}
	if idle != nil {
		message := passwordMaps + " has no effect, because smtp_sasl_auth_enable is off, so Postfix never logs in"
		c.remark(written.Find(passwordMaps, idle.String()), message, "set smtp_sasl_auth_enable = yes")
	}
}

// mayHaveEntries reports whether any table in a list has entries, or cannot be read.
func (c *Checker) mayHaveEntries(tables string) bool {
	for _, table := range dict.Words(tables) {
		content, isRead := c.read(table)
		if !isRead || content.entries.Len() > 0 {
			return true
		}
	}
	return false
}
