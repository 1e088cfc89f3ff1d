package conn

// A database is read every few seconds. Logging in each time would exhaust an account's hourly limit, waiting for a dead host each time
// would delay every change, and repeating a wrong password would lock the account that Postfix uses too. A Pool therefore remembers three
// things about each host between two readings: an idle connection, whether the host is down, and whether it has refused the login.
//
// A reading tries the hosts that are down last (hosts.go). Meanwhile Run reconnects to them in the background, so that the readings return
// to the first host without ever waiting for it.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/source/internal/dberr"
)

const (
	// reconnectInterval is the pause between two attempts to reach the hosts that are down.
	reconnectInterval = 5 * time.Second

	// RefusalPause is how long a refused login is not repeated. Directories usually forget a failure within half an hour.
	RefusalPause = time.Hour

	// hungPause is how long a host that has hung is avoided, although it may accept logins.
	hungPause = time.Minute

	// minPatience is how long a host may send nothing. It grows to patienceFactor times the duration of the last reading.
	minPatience    = 10 * time.Second
	patienceFactor = 3
)

// A Pool chooses among the hosts of one database. It keeps a connection between two readings while Run is running. The zero value is ready
// to use, and it is safe for concurrent use.
type Pool struct {
	mu       sync.Mutex    // guards the fields below
	runners  int           // the calls of Run that have not returned
	readTime time.Duration // of the last reading that has completed or hung

	// refusals outlast a change of the login, because the next reading may be for a table whose file has not been edited yet.
	refusals map[loginAtHost]refusal

	// These describe the login of the latest reading.
	table      Table
	sessionKey string
	hosts      []*hostState // in the order of preference
}

// A hostState is what a Pool remembers of one host.
type hostState struct {
	name   string
	idle   *Connection // or nil
	isDown bool
	hungAt time.Time
}

// A loginAtHost is what a server can refuse.
type loginAtHost struct {
	login string // see Table.Login
	host  string
}

// A refusal is the error of a refused login, and its time.
type refusal struct {
	err error
	at  time.Time
}

// Run maintains the connections until ctx ends, and then closes them. The Pool still remembers its hosts, and may be run again.
// If several calls overlap, the last one to return closes the connections.
func (p *Pool) Run(ctx context.Context) {
	p.start()
	defer p.stop()
	for wait.Sleep(ctx, reconnectInterval) {
		p.reconnect(ctx)
	}
}

// ForgetRefusals lets the next reading repeat a login that was refused.
func (p *Pool) ForgetRefusals() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.refusals)
}

// LastRefusal returns when a host has last refused the login of the latest reading. The readings since then have only repeated that
// error. The result is the zero time if the Pool remembers no such refusal.
func (p *Pool) LastRefusal() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	var latest time.Time
	for key, refused := range p.refusals {
		if key.login == p.table.Login() && refused.at.After(latest) {
			latest = refused.at
		}
	}
	return latest
}

func (p *Pool) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runners++
}

func (p *Pool) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runners--
	if p.runners == 0 {
		closeIdle(p.hosts...)
	}
}

func closeIdle(hosts ...*hostState) {
	for _, host := range hosts {
		if host.idle != nil {
			host.idle.Close()
			host.idle = nil
		}
	}
}

// hostLocked returns the state of a host. For one that an edit of the file has removed meanwhile, it returns a state that nobody keeps.
func (p *Pool) hostLocked(name string) *hostState {
	for _, host := range p.hosts {
		if host.name == name {
			return host
		}
	}
	return &hostState{}
}

// beginReading returns the hosts of a table in the order in which to try them. After a change of the login or of the encoding, the Pool
// forgets its connections, and which hosts are down.
func (p *Pool) beginReading(table Table) []string {
	key := table.sessionKey()
	p.mu.Lock()
	defer p.mu.Unlock()
	if key != p.sessionKey {
		closeIdle(p.hosts...)
		p.table = table
		p.sessionKey = key
		p.hosts = nil
		for _, name := range table.Hosts() {
			p.hosts = append(p.hosts, &hostState{name: name})
		}
	}

	var up, down []string
	for _, host := range p.hosts {
		if host.idle != nil && host.idle.isExpired() {
			closeIdle(host)
		}
		if host.isDown {
			down = append(down, host.name)
		} else {
			up = append(up, host.name)
		}
	}
	return append(up, down...)
}

// reconnect looks for a host that is back, among those that the file lists before the one in use.
func (p *Pool) reconnect(ctx context.Context) {
	table, hosts := p.preferredHosts()
	for _, host := range hosts {
		connection, err := p.connectUnlessRefused(ctx, table, host)
		if err == nil {
			p.put(connection)
			return
		}
	}
}

// preferredHosts returns the hosts before the one in use, without those that have just hung.
func (p *Pool) preferredHosts() (Table, []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var preferred []string
	for _, host := range p.hosts {
		if !host.isDown {
			return p.table, preferred
		}
		if time.Since(host.hungAt) >= hungPause {
			preferred = append(preferred, host.name)
		}
	}
	return p.table, nil // All hosts are down, so each reading tries them anyway.
}

// connectUnlessRefused logs in to a host, unless that has recently refused the same login.
func (p *Pool) connectUnlessRefused(ctx context.Context, table Table, name string) (*Connection, error) {
	key := loginAtHost{login: table.Login(), host: name}
	if err := p.recentRefusal(key); err != nil {
		return nil, err
	}
	connection, err := connect(ctx, table, name)
	if errors.Is(err, dberr.ErrLoginRefused) {
		p.recordRefusal(key, err)
	}
	return connection, err
}

func (p *Pool) recentRefusal(key loginAtHost) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	refused := p.refusals[key]
	if time.Since(refused.at) >= RefusalPause {
		return nil
	}
	return refused.err
}

func (p *Pool) recordRefusal(key loginAtHost, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refusals == nil {
		p.refusals = map[loginAtHost]refusal{}
	}
	p.refusals[key] = refusal{err: err, at: time.Now()}
}

// take removes the idle connection to a host from the Pool. It returns nil if there is none.
func (p *Pool) take(name string) *Connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	host := p.hostLocked(name)
	connection := host.idle
	host.idle = nil
	return connection
}

// put records that a host accepts logins, and keeps or closes its connection.
func (p *Pool) put(connection *Connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	host := p.hostLocked(connection.host)
	host.isDown = false
	if p.runners > 0 && connection.sessionKey == p.sessionKey && host.idle == nil {
		host.idle = connection
	} else {
		connection.Close()
	}
}

// recordSuccess records a complete reading, and closes the connections to the hosts that come after the one which has served it.
func (p *Pool) recordSuccess(name string, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readTime = took
	position := slices.Index(p.hosts, p.hostLocked(name))
	closeIdle(p.hosts[position+1:]...)
}

func (p *Pool) markDown(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hostLocked(name).isDown = true
}

// markHung also extends the patience, because the host may only be slow, and the others may fail.
func (p *Pool) markHung(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	host := p.hostLocked(name)
	host.isDown = true
	host.hungAt = time.Now()
	p.readTime = p.patienceLocked()
}

// patience returns how long a host may send nothing before the next one is tried.
func (p *Pool) patience() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.patienceLocked()
}

func (p *Pool) patienceLocked() time.Duration {
	return max(minPatience, patienceFactor*p.readTime)
}
