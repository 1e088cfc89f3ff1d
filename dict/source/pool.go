package source

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

// A source is read every few seconds. Logging in each time would exhaust an account's hourly limit, and waiting for a dead host each time
// would delay every new mailbox. A Pool therefore remembers three things about each host between readings: an idle connection, whether
// the host is down, and whether it has refused the login (refusal.go).
//
// Readings try the hosts that are down last (hosts.go). Meanwhile Run reconnects to them in the background, so that the source returns to
// its first host without any reading having to wait for it.

const (
	// reconnectInterval is the pause between two attempts to reach the hosts that are down.
	reconnectInterval = 5 * time.Second

	// maxConnectionAge is how long a connection is used. Only a new one notices that an option file or a certificate has changed.
	maxConnectionAge = 15 * time.Minute

	// maxFailedConnectionAge applies once a query has failed. A new privilege may take effect only with the next login.
	maxFailedConnectionAge = time.Minute

	// refusalPause is how long a refused login is not repeated. Directories usually forget a failure within half an hour.
	refusalPause = time.Hour
)

// A Pool keeps the connection to one SQL or LDAP database between its readings, while Run is running. The zero value is ready to use, and
// it is safe for concurrent use.
type Pool struct {
	mu        sync.Mutex // guards the fields below
	isRunning bool
	login     login                  // of the latest reading; the maps below are valid only for it
	idle      map[string]*connection // by host
	isDown    map[string]bool        // by host
	hungAt    map[string]time.Time   // by host
	refusals  map[string]refusal     // by host
	readTime  time.Duration          // of the last reading that has completed or hung
}

type refusal struct {
	err  error
	time time.Time
}

// connect logs in to a host, unless that has recently refused the same login.
func (p *Pool) connect(ctx context.Context, login login, host string) (*connection, error) {
	p.mu.Lock()
	last := p.refusals[host]
	p.mu.Unlock()
	if last.err != nil && time.Since(last.time) < refusalPause {
		return nil, last.err
	}

	conn, err := login.connect(ctx, host)
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(err, ErrLoginRefused) && login.equal(p.login) {
		p.refusals[host] = refusal{err: err, time: time.Now()}
	}
	return conn, err
}

func (p *Pool) forgetRefusals() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.refusals)
}

// Run maintains the connections until ctx ends, and then closes them. The Pool still remembers which hosts are down, and may be run again.
func (p *Pool) Run(ctx context.Context) {
	p.start()
	defer p.stop()
	for {
		select {
		case <-time.After(reconnectInterval):
			p.reconnect(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (p *Pool) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isRunning = true
}

func (p *Pool) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isRunning = false
	p.closeIdleLocked()
}

func (p *Pool) closeIdleLocked() {
	for _, conn := range p.idle {
		conn.close()
	}
	p.idle = map[string]*connection{}
}

// reconnect looks for a host that is back, among those that the file lists before the one in use.
func (p *Pool) reconnect(ctx context.Context) {
	p.mu.Lock()
	login := p.login
	hosts := login.hosts()
	inUse := slices.IndexFunc(hosts, func(host string) bool { return !p.isDown[host] })
	hasJustHung := func(host string) bool { return time.Since(p.hungAt[host]) < hungPause }
	preferred := slices.DeleteFunc(hosts[:max(inUse, 0)], hasJustHung) // If all hosts are down, each reading tries them anyway.
	p.mu.Unlock()

	for _, host := range preferred {
		if conn, err := p.connect(ctx, login, host); err == nil {
			p.put(conn)
			return
		}
	}
}

// begin starts a reading, and returns its hosts in the order in which to try them. After an edit of the file, the Pool starts afresh.
func (p *Pool) begin(login login) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !login.equal(p.login) {
		p.login = login
		p.isDown = map[string]bool{}
		p.hungAt = map[string]time.Time{}
		p.refusals = map[string]refusal{}
		p.closeIdleLocked()
	}
	maps.DeleteFunc(p.idle, func(_ string, conn *connection) bool {
		isExpired := time.Since(conn.opened) > conn.maxAge
		if isExpired {
			conn.close()
		}
		return isExpired
	})

	var up, down []string
	for _, host := range login.hosts() {
		if p.isDown[host] {
			down = append(down, host)
		} else {
			up = append(up, host)
		}
	}
	return append(up, down...)
}

// take removes the idle connection to a host from the Pool. It returns nil if there is none.
func (p *Pool) take(host string) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	conn := p.idle[host]
	delete(p.idle, host)
	return conn
}

// put records that a host answers, and keeps or closes its connection.
func (p *Pool) put(conn *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.isDown, conn.host)
	if p.isRunning && conn.login.equal(p.login) && p.idle[conn.host] == nil {
		p.idle[conn.host] = conn
	} else {
		conn.close()
	}
}

// closeOthers closes the connections to the hosts that come after one which works.
func (p *Pool) closeOthers(working string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	hosts := p.login.hosts()
	for _, host := range hosts[slices.Index(hosts, working)+1:] {
		if conn := p.idle[host]; conn != nil && host != working {
			conn.close()
			delete(p.idle, host)
		}
	}
}

func (p *Pool) markDown(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isDown[host] = true
}

// markHung also extends the patience, because the host may only be slow, and the others may fail.
func (p *Pool) markHung(host string, waited time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isDown[host] = true
	p.hungAt[host] = time.Now()
	p.readTime = waited
}

func (p *Pool) recordReading(took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readTime = took
}

// patience returns how long a host may send nothing before the next one is tried.
func (p *Pool) patience() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(minPatience, patienceFactor*p.readTime)
}
