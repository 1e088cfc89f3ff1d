package main

import (
	"errors"
	"fmt"
	"net"
	"net/smtp"
	"net/textproto"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// gatewayMainCF has the prefix of the table names as its first argument, and that prefix without "proxy:" as its second.
const gatewayMainCF = `myhostname = gateway.example.com
mydestination =
mynetworks = 192.0.2.1
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
alias_maps =
local_recipient_maps =
smtpd_peername_lookup = no
smtpd_client_event_limit_exceptions = static:all
smtpd_error_sleep_time = 0
smtpd_soft_error_limit = 1000000
smtpd_hard_error_limit = 1000000
smtpd_recipient_limit = 1000000
in_flow_delay = 0
relay_domains = example.net unknown.example.net
transport_maps = inline:{unknown.example.net=error:unknown}
unverified_recipient_reject_code = 550
relay_transport = discard
smtpd_recipient_restrictions = reject_unverified_recipient
address_verify_map = %[1]sverify
address_verify_poll_count = 1
address_verify_cache_cleanup_interval = 0
postscreen_cache_map = %[1]spostscreen
postscreen_cache_cleanup_interval = 0
postscreen_greet_wait = 1s
postscreen_pre_queue_limit = 1000
postscreen_post_queue_limit = 1000
default_process_limit = 1000
proxy_write_maps = $address_verify_map $postscreen_cache_map proxy:%[2]sclient
`

// gatewayServices complete relayMasterCF. The arguments are the address of postscreen(8) and the command of the service proxywrite.
const gatewayServices = `%s inet n - n - 1 postscreen
smtpd pass - - n - 8 smtpd
verify unix - - n - 1 verify
proxywrite unix - - n - 1 %s
`

const (
	screenedSessions = 500 // postscreen(8) makes each new client wait for a second, so it needs many at a time
	verifySessions   = 8
	offerPause       = 20 * time.Millisecond // before a deferred recipient is offered again; smtpd(8) itself would wait for seconds
	sessionTimeout   = 5 * time.Minute
)

// A gateway is a private Postfix instance that tests new clients with postscreen(8), and probes new recipients with verify(8).
type gateway struct {
	*kit.Postfix
	tablePrefix string // without "proxy:"
	postscreen  string // its TCP address
	smtpd       string // the address of an SMTP service without postscreen(8)

	// These count what the workloads have used, so that each round has new ones.
	clients   int
	addresses int

	accepted atomic.Int64 // how many of the addresses are valid
}

// startGateway starts a gateway whose caches have names with a prefix such as "proxy:raft:". proxywrite is the command of that service.
func (b *bench) startGateway(tablePrefix, proxywrite string) *gateway {
	g := &gateway{
		Postfix:     b.newPostfix(),
		tablePrefix: dict.TrimProxy(tablePrefix),
		postscreen:  testkit.FreePort(b),
		smtpd:       testkit.FreePort(b),
	}
	g.Write("main.cf", g.BaseSettings()+fmt.Sprintf(gatewayMainCF, tablePrefix, g.tablePrefix))
	g.Write("master.cf", fmt.Sprintf(relayMasterCF, g.smtpd, "-", "proxymap")+fmt.Sprintf(gatewayServices, g.postscreen, proxywrite))
	kit.Must(b, g.TryStart())
	return g
}

// admitNewClients connects from loopback addresses that postscreen(8) has not seen, and returns when smtpd(8) has greeted all of them.
func (g *gateway) admitNewClients(count int) error {
	first := g.clients
	g.clients += count
	return inSessions(screenedSessions, first, count, func(numbers []int) error {
		for _, number := range numbers {
			client, err := dialSMTP(g.postscreen, net.IPv4(127, byte(1+number>>16), byte(number>>8), byte(number)))
			if err != nil {
				return err
			}
			client.Close()
		}
		return nil
	})
}

// verifyNewAddresses returns when smtpd(8) has accepted recipients that verify(8) had not seen.
func (g *gateway) verifyNewAddresses(count int) error {
	return g.verify(count, validRecipient)
}

// verifyMostlyUnknown is like verifyNewAddresses, but the probes of nine recipients in ten fail, and smtpd(8) rejects those.
func (g *gateway) verifyMostlyUnknown(count int) error {
	return g.verify(count, func(number int) recipient {
		if number%10 == 0 {
			return validRecipient(number)
		}
		return recipient{address: fmt.Sprintf("user%d@unknown.example.net", number), finalCode: codeRejected}
	})
}

// These are the replies to a RCPT command.
const (
	codeAccepted = 250
	codeDeferred = 450
	codeRejected = 550
)

// A recipient is an address with the reply that it must get after its probe.
type recipient struct {
	address   string
	finalCode int
}

func validRecipient(number int) recipient {
	return recipient{address: fmt.Sprintf("user%d@example.net", number), finalCode: codeAccepted}
}

func (g *gateway) verify(count int, newRecipient func(number int) recipient) error {
	first := g.addresses
	g.addresses += count
	return inSessions(verifySessions, first, count, func(numbers []int) error {
		var recipients []recipient
		for _, number := range numbers {
			recipients = append(recipients, newRecipient(number))
		}
		return g.offerRecipients(recipients)
	})
}

// offerRecipients offers each recipient until it gets its final reply. The first offer gets 450, and starts the probe.
func (g *gateway) offerRecipients(recipients []recipient) error {
	client, err := dialSMTP(g.smtpd, net.IPv4(127, 0, 0, 1))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Mail("sender@example.org"); err != nil {
		return err
	}
	for _, to := range recipients {
		if _, err := offer(client, to); err != nil {
			return err
		}
	}
	for len(recipients) > 0 {
		code, err := offer(client, recipients[0])
		if err != nil {
			return err
		}
		if code == codeDeferred {
			time.Sleep(offerPause)
			continue
		}
		if code == codeAccepted {
			g.accepted.Add(1)
		}
		recipients = recipients[1:]
	}
	return nil
}

// offer sends one RCPT command. It fails unless the reply is a deferral or the final one.
func offer(client *smtp.Client, to recipient) (code int, err error) {
	code = codeAccepted
	if err := client.Rcpt(to.address); err != nil {
		reply, isReply := errors.AsType[*textproto.Error](err)
		if !isReply {
			return 0, err
		}
		code = reply.Code
	}
	if code != codeDeferred && code != to.finalCode {
		return 0, fmt.Errorf("the recipient %s got the reply %d, want %d", to.address, code, to.finalCode)
	}
	return code, nil
}

// dialSMTP connects from a local address, and waits for the greeting.
func dialSMTP(address string, from net.IP) (*smtp.Client, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}
	conn, err := dialer.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(sessionTimeout))
	return smtp.NewClient(conn, "gateway.example.com")
}

// inSessions divides count numbers, beginning with first, among concurrent sessions. It returns the error of one that has failed.
func inSessions(sessions, first, count int, session func(numbers []int) error) error {
	shares := make([][]int, min(sessions, count))
	for i := range count {
		shares[i%sessions] = append(shares[i%sessions], first+i)
	}
	failuresCh := make(chan error, len(shares))
	var running sync.WaitGroup
	for _, share := range shares {
		running.Go(func() {
			if err := session(share); err != nil {
				failuresCh <- err
			}
		})
	}
	running.Wait()
	close(failuresCh)
	return <-failuresCh
}

func (g *gateway) connectCacheClient(int) (requester, error) {
	conn, err := dialProxymap(g.Path("q/private/proxywrite"), g.tablePrefix+"client")
	return cacheClient{proxymapConn: conn}, err
}

// A cacheClient updates a table as postscreen(8) does, with the flags DUP_REPLACE, SYNC_UPDATE and OPEN_LOCK.
type cacheClient struct{ *proxymapConn }

func (c cacheClient) request(entry int) error {
	key := net.IPv4(10, byte(entry>>16), byte(entry>>8), byte(entry)).String()
	value := fmt.Sprintf("%d;1;1;1;1", time.Now().Unix())
	return c.ask([]string{"request", "update", "table", c.table, "flags", "65920", "key", key, "value", value}, kit.StatusOK)
}
