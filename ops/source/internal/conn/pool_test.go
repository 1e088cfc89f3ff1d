package conn_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/memdb"
	"postraft/ops/source/internal/tablecf"
)

// An adjustedDriver is the driver in memory, with the behaviour that some real ones have.
type adjustedDriver struct {
	*memdb.Database
	sharesFailedLogins bool
	defaultEncoding    string
	beforeLogin        func(host string) // may be nil
}

func (d *adjustedDriver) Traits() conn.Traits {
	traits := d.Database.Traits()
	traits.SharesFailedLogins = d.sharesFailedLogins
	traits.DefaultEncoding = d.defaultEncoding
	return traits
}

func (d *adjustedDriver) Open(ctx context.Context, file *tablecf.File, host string, notes *tablecf.Notes) (conn.Session, error) {
	if d.beforeLogin != nil {
		d.beforeLogin(host)
	}
	return d.Database.Open(ctx, file, host, notes)
}

// A poolTest has a running Pool for the hosts db1 and db2.
type poolTest struct {
	*testing.T
	pool   conn.Pool
	driver *adjustedDriver
	first  *memdb.Server
	second *memdb.Server
	stop   func() // ends Run, and waits for it
}

func simulatePool(t *testing.T, test func(p *poolTest)) {
	synctest.Test(t, func(t *testing.T) {
		p := &poolTest{T: t, driver: &adjustedDriver{Database: memdb.NewDatabase()}}
		p.first = p.driver.Server("db1")
		p.second = p.driver.Server("db2")

		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		p.stop = func() {
			cancel()
			running.Wait()
		}
		defer p.stop()
		running.Go(func() { p.pool.Run(ctx) })
		time.Sleep(time.Millisecond) // The simulated clock advances only once the pool runs.
		test(p)
	})
}

// table returns a table on both hosts. Its lines override those of the login.
func (p *poolTest) table(lines string) conn.Table {
	file, err := tablecf.Parse("table.cf", []byte(memdb.Login("db1 db2")+lines+"\n"))
	if err != nil {
		p.Fatal(err)
	}
	return conn.Table{Driver: p.driver, File: file}
}

// use returns the host on which some work has succeeded. work may be nil.
func (p *poolTest) use(lines string, work conn.UseFunc) (host string, err error) {
	err = p.pool.Use(p.Context(), p.table(lines), func(ctx context.Context, connection *conn.Connection) error {
		host = connection.Address()
		if work == nil {
			return nil
		}
		return work(ctx, connection)
	})
	return host, err
}

func (p *poolTest) wantHost(want string, work conn.UseFunc) {
	p.Helper()
	if host, err := p.use("", work); host != want || err != nil {
		p.Errorf("the host is %q with the error %v, want %s", host, err, want)
	}
}

// wantUsage ensures that a server has had so many logins since the last call, and has so many sessions now.
func (p *poolTest) wantUsage(server *memdb.Server, logins, sessions int) {
	p.Helper()
	if usage := server.TakeUsage(); usage.Logins != logins || usage.OpenSessions != sessions {
		p.Errorf("there are %d logins and %d sessions, want %d and %d", usage.Logins, usage.OpenSessions, logins, sessions)
	}
}

// takingOn returns work that takes some time on one host, during which that sends nothing.
func takingOn(host string, duration time.Duration) conn.UseFunc {
	return func(ctx context.Context, connection *conn.Connection) error {
		if connection.Address() != host {
			return nil
		}
		select {
		case <-time.After(duration):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TestPool_KeepsOneConnection ensures that readings share a connection until it breaks or the login changes, and only while the Pool runs.
func TestPool_KeepsOneConnection(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.wantHost("db1", nil)
		p.use("query = SELECT 1", nil)
		p.wantUsage(p.first, 1, 1)
		p.wantUsage(p.second, 0, 0)

		p.first.Stop()
		p.first.Start()
		p.wantHost("db1", func(ctx context.Context, connection *conn.Connection) error { return connection.Ping(ctx) })
		p.wantUsage(p.first, 1, 1)

		for _, line := range []string{"user = other", "dbname = other", "charset = latin1", "tls_verify_cert = no", "hosts = db1"} {
			p.use(line, nil)
			p.wantHost("db1", nil)
			p.wantUsage(p.first, 2, 1)
		}

		p.stop()
		p.wantUsage(p.first, 0, 0)
		p.wantHost("db1", nil)
		p.wantUsage(p.first, 1, 0)
	})
}

// TestPool_OverlappingReadings ensures that the Pool keeps only one of two connections, and never that of a previous login.
func TestPool_OverlappingReadings(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.wantHost("db1", func(context.Context, *conn.Connection) error {
			p.wantHost("db1", nil)
			return nil
		})
		p.wantUsage(p.first, 2, 1)

		p.wantHost("db1", func(context.Context, *conn.Connection) error {
			p.use("password = wrong", nil)
			return nil
		})
		p.wantUsage(p.first, 1, 0)
	})
}

// TestPool_ReturnsToFirstHost ensures that no reading tries a host that is down, and that the Pool finds out by itself when it is back.
func TestPool_ReturnsToFirstHost(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.first.Stop()
		p.wantHost("db2", nil)
		p.first.Start()
		p.wantHost("db2", nil)
		p.wantUsage(p.first, 0, 0)

		time.Sleep(5 * time.Second)
		p.wantUsage(p.first, 1, 1)
		p.wantHost("db1", nil)
		p.wantUsage(p.first, 0, 1)
		p.wantUsage(p.second, 1, 0)
	})
}

// TestPool_AllHostsDown ensures that the error names each host, and that a host which was down is still tried.
func TestPool_AllHostsDown(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.first.Stop()
		p.second.Stop()
		_, err := p.use("", nil)
		if !errors.Is(err, dberr.ErrUnreachable) || !strings.Contains(err.Error(), "db1") || !strings.Contains(err.Error(), "db2") {
			p.Errorf("the error is %v", err)
		}
		p.second.Start()
		time.Sleep(time.Minute)
		p.wantUsage(p.second, 0, 0)
		p.wantHost("db2", nil)
	})
}

// TestPool_FailedWork ensures that the next host is tried, that the error has no password, and that the first host remains the first.
func TestPool_FailedWork(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		_, err := p.use("", func(context.Context, *conn.Connection) error { return errors.New("near " + memdb.Password) })
		if err == nil || strings.Contains(err.Error(), memdb.Password) {
			p.Errorf("the error is %v", err)
		}
		p.wantUsage(p.second, 1, 1)
		p.wantHost("db1", nil)
		p.wantUsage(p.first, 1, 1)

		// A new privilege may need a new login.
		time.Sleep(61 * time.Second)
		p.wantHost("db1", nil)
		p.wantUsage(p.first, 1, 1)
	})
}

// TestPool_CancelledReading ensures that a reading which its caller ends neither goes on to the next host, nor marks the first as down.
func TestPool_CancelledReading(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		ctx, cancel := context.WithCancel(p.Context())
		p.first.Stop()
		p.driver.beforeLogin = func(string) { cancel() }
		if err := p.pool.Use(ctx, p.table(""), takingOn("", 0)); err == nil {
			p.Error("the reading has succeeded")
		}
		p.wantUsage(p.second, 0, 0)
		p.first.Start()
		p.wantHost("db1", nil)
	})
}

// TestPool_HungHost ensures that a silent host is given up after ten seconds, is avoided for a minute, and then gets more time.
func TestPool_HungHost(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		start := time.Now()
		p.wantHost("db2", takingOn("db1", time.Hour))
		if took := time.Since(start); took != 10*time.Second {
			p.Errorf("the reading has taken %v", took)
		}
		time.Sleep(55 * time.Second)
		p.wantUsage(p.first, 1, 0)
		time.Sleep(10 * time.Second)

		// The patience follows the duration of the last reading.
		p.wantHost("db1", takingOn("db1", 9*time.Second))
		p.wantHost("db1", takingOn("db1", 26*time.Second))
	})
}

// TestPool_SlowHosts ensures that a host which keeps sending is not given up, and that the last host gets all the time it needs.
func TestPool_SlowHosts(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.wantHost("db1", func(ctx context.Context, connection *conn.Connection) error {
			for range 10 {
				time.Sleep(7 * time.Second)
				connection.Received.Add(1)
			}
			return ctx.Err()
		})
		p.first.Stop()
		p.wantHost("db2", takingOn("db2", time.Hour))
	})
}

// TestPool_SlowAfterHang ensures that a query which is merely slow on the first host completes there, once the second one has failed.
func TestPool_SlowAfterHang(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.second.Stop()
		if _, err := p.use("", takingOn("db1", 25*time.Second)); err == nil {
			p.Error("the first reading has succeeded")
		}
		p.wantHost("db1", takingOn("db1", 25*time.Second))
	})
}

// TestPool_RefusedLogin ensures that each host gets a wrong password once an hour, or only the first one if all count against one limit.
func TestPool_RefusedLogin(t *testing.T) {
	for sharesFailedLogins, secondLogins := range map[bool]int{false: 1, true: 0} {
		simulatePool(t, func(p *poolTest) {
			p.driver.sharesFailedLogins = sharesFailedLogins
			_, err := p.use("password = outdated", nil)
			if !errors.Is(err, dberr.ErrLoginRefused) || strings.Contains(err.Error(), "outdated") {
				p.Errorf("the error is %v", err)
			}
			p.wantUsage(p.first, 1, 0)
			p.wantUsage(p.second, secondLogins, 0)

			time.Sleep(59 * time.Minute)
			p.use("password = outdated", nil)
			p.wantUsage(p.first, 0, 0)
			p.wantHost("db1", nil)
		})
	}
}

// TestPool_RefusalOutlastsAnotherLogin ensures that a wrong password is not repeated after a reading with the right one. That order occurs
// if the files of a database are edited one after the other.
func TestPool_RefusalOutlastsAnotherLogin(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.use("password = outdated", nil)
		refusedAt := time.Now()
		time.Sleep(time.Second)
		p.wantHost("db1", nil)
		p.wantUsage(p.first, 2, 1)
		if got := p.pool.LastRefusal(); !got.IsZero() {
			p.Errorf("the right password is said to have been refused at %v", got)
		}

		if _, err := p.use("password = outdated", nil); !errors.Is(err, dberr.ErrLoginRefused) {
			p.Errorf("the error is %v", err)
		}
		p.wantUsage(p.first, 0, 0)
		if got := p.pool.LastRefusal(); !got.Equal(refusedAt) {
			p.Errorf("the last refusal was at %v, want %v", got, refusedAt)
		}
	})
}

// TestPool_RefusalInAnyEncoding ensures that a refused login is not repeated for a reading with another default encoding.
func TestPool_RefusalInAnyEncoding(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.use("password = outdated", nil)
		p.driver.defaultEncoding = "UTF8"
		if _, err := p.use("password = outdated", nil); !errors.Is(err, dberr.ErrLoginRefused) {
			p.Errorf("the error is %v", err)
		}
		p.wantUsage(p.first, 1, 0)
	})
}

// TestPool_RefusalInBackground ensures that the Pool's own attempts to return to a host do not lock the account either.
func TestPool_RefusalInBackground(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.first.SetPassword("another")
		p.wantHost("db2", nil)
		time.Sleep(59 * time.Minute)
		p.wantUsage(p.first, 1, 0)
		time.Sleep(2 * time.Minute)
		p.wantUsage(p.first, 1, 0)

		p.first.SetPassword(memdb.Password)
		p.pool.ForgetRefusals()
		time.Sleep(5 * time.Second)
		p.wantHost("db1", nil)
	})
}

// TestPool_NewPasswordDuringLogin ensures that the refusal of the previous password does not count for the new one.
func TestPool_NewPasswordDuringLogin(t *testing.T) {
	simulatePool(t, func(p *poolTest) {
		p.driver.beforeLogin = func(string) {
			p.driver.beforeLogin = nil
			p.wantHost("db1", nil)
		}
		p.use("password = outdated", nil)

		p.first.Stop()
		p.first.Start()
		p.wantHost("db1", nil)
	})
}
