package proxy_test

import (
	"testing"

	"postraft/proxy"
)

// lacksTypo is a proxy.MailboxChecker that is certain about one address in one table.
type lacksTypo struct{}

func (lacksTypo) LacksMailbox(instance, table, address string) bool {
	return instance == "/etc/postfix" && table == "boxes" && address == "typo@example.com"
}

// TestServer_LagQuery ensures that a lag query answers "not found" only on the word of its checker, and needs no stock service.
func TestServer_LagQuery(t *testing.T) {
	const (
		found    = "status|0|value|lag||"
		notFound = "status|1|value|||"
		denied   = "status|4|value|||"
	)
	for name, test := range map[string]struct {
		checker  proxy.MailboxChecker
		approved string
		address  string
		want     string
	}{
		"certainly unknown": {checker: lacksTypo{}, approved: "proxy:raft:boxes", address: "typo@example.com", want: notFound},
		"in doubt":          {checker: lacksTypo{}, approved: "proxy:raft:boxes", address: "new@example.com", want: found},
		"on standby":        {approved: "proxy:static:postraft-lag-boxes", address: "typo@example.com", want: found},
		"not approved":      {checker: lacksTypo{}, approved: "proxy:raft:other", address: "typo@example.com", want: denied},
	} {
		t.Run(name, func(t *testing.T) {
			h := serve(t, proxy.Config{Mailboxes: test.checker}, func(svc *proxy.Service) {
				svc.Instance = "/etc/postfix"
				svc.Approve(proxy.ParseApproval(test.approved))
			})
			c := h.dial()
			c.send("request|lookup|table|static:postraft-lag-boxes|flags|64|key|" + test.address + "||")
			c.want(test.want)
		})
	}
}
