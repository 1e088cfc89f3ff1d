package sources

// This file tests one rule for every driver: a result that breaks off gives an error, and never a shorter table. Postfix would bounce
// the mail for each entry that such a table lacks. TestDrivers runs it, with the servers that it has started.

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/ops/source"
)

// cellEnd ends each address and target of the aliases, so that a test can find them in the replies of a server.
const cellEnd = ".test"

// limitedAccount returns the account for which a server ends each result after two rows.
func limitedAccount() databaseAccount {
	return databaseAccount{name: "limited", password: "first"}
}

// A truncationCheck reads the aliases of a server while something goes wrong.
type truncationCheck struct {
	t       *testing.T
	aliases []hostedForward
}

func testNeverShorter(t *testing.T, server realAliasServer) {
	c := truncationCheck{t: t}
	for _, name := range []string{"a", "b", "c", "d"} {
		c.aliases = append(c.aliases, hostedForward{address: name + "@from" + cellEnd, target: name + "@to" + cellEnd})
	}
	server.setAliases(c.aliases...)

	// Each entry counts as a step of the memory budget.
	padded := server.source("")
	padded.Text += "result_format = %s" + strings.Repeat(" ", 300_000) + "x\n"
	for row := range c.aliases {
		padded.Memory = memoryFor(row)
		if _, err := readAll(t.Context(), padded); err == nil {
			t.Errorf("the memory limit at row %d gives no error", row)
		}
	}

	for _, prefix := range []string{"", "fallback:"} {
		for cells := 1; ; cells++ {
			from := server.source(prefix)
			link := startCellCutter(t, server.hostAndPort(), cells)
			from.Text = strings.ReplaceAll(from.Text, server.hostAndPort(), link.address)
			c.read(fmt.Sprintf("a cut after %d cells", cells), from)
			if link.hasCut.Load() {
				continue
			}
			if cells <= len(c.aliases) {
				t.Errorf("%s: the server has sent only %d cells", from, cells-1)
			}
			break
		}
	}

	for fault, edit := range server.faultsAfterRows(c.aliases) {
		for _, prefix := range []string{"", "fallback:"} {
			from := server.source(prefix)
			from.Text = edit.Replace(from.Text)
			c.read(fault, from)
		}
	}
}

// memoryFor returns a reservation that refuses an input after it has checked it so many times.
func memoryFor(checks int) *budget.Reservation {
	var done atomic.Int64
	check := func(int64) error {
		if done.Add(1) > int64(checks) {
			return budget.ErrExhausted
		}
		return nil
	}
	return budget.New(budget.Config{Limit: 1 << 40, CheckInput: check}).NewReservation("")
}

// faultsAfterRows returns the edits of a file that make the server itself end a result early, on a connection that keeps working.
func (s realAliasServer) faultsAfterRows(aliases []hostedForward) map[string]*strings.Replacer {
	if s.kind == "ldap" {
		s.addAccount(limitedAccount(), 0)
		return map[string]*strings.Replacer{
			"a size limit": strings.NewReplacer(accountDN(siteAccount()), accountDN(limitedAccount())),
		}
	}
	faults := map[string]*strings.Replacer{}
	for row, alias := range aliases {
		// For one address, the subquery has more than one row.
		failing := fmt.Sprintf("(SELECT b.target FROM forward b WHERE b.address = a.address OR a.address = '%s') FROM forward a", alias.address)
		faults[fmt.Sprintf("an error at row %d", row)] = strings.NewReplacer("target FROM forward", failing)
	}
	return faults
}

// read runs one round with a new connection, and ensures that each alias has its target or an error afterwards.
func (c truncationCheck) read(fault string, from source.Source) {
	c.t.Helper()
	table := source.RoundTable{Name: "aliases", Source: from, Type: dict.TypeHash, Rows: new(atomic.Int64)}
	outcome := new(source.Reader).Read(c.t.Context(), source.Round{Tables: []source.RoundTable{table}}).Outcomes[0]
	if outcome.Err != nil {
		return
	}

	if !from.IsFallback() {
		got := map[string]string{}
		for key, value := range outcome.Reading.All() {
			got[string(key)] = string(value)
		}
		want := map[string]string{}
		for _, alias := range c.aliases {
			want[alias.address] = alias.target
		}
		if !maps.Equal(got, want) {
			c.t.Errorf("after %s, the source has %q", fault, got)
		}
		return
	}

	copied := copyEntries{}
	copied.apply(outcome.Update)
	described, err := from.FallbackCopy(table.Name)
	kit.Must(c.t, err)
	for _, alias := range c.aliases {
		answer, err := described.Lookup(copied, []byte(alias.address))
		if err == nil && answer.Value != alias.target {
			c.t.Errorf("after %s, the copy answers %+v for %s", fault, answer, alias.address)
		}
	}
}

// A cellCutter passes connections on to a server. It closes one of them once, right after the server has sent a certain cell. Where
// that is the last cell of a row, the client gets whole rows and then an orderly end of the stream.
type cellCutter struct {
	address   string
	remaining atomic.Int64 // the number of cells up to the cut
	hasCut    atomic.Bool
}

// startCellCutter returns a cellCutter that is closed at the end of the test.
func startCellCutter(t *testing.T, server string, cells int) *cellCutter {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	c := &cellCutter{address: listener.Addr().String()}
	c.remaining.Store(int64(cells))

	var running sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				client.Close()
				continue
			}
			running.Go(func() {
				io.Copy(upstream, client)
				upstream.Close()
			})
			running.Go(func() {
				c.forward(client, upstream)
				client.Close()
			})
		}
	})
	return c
}

// forward copies the replies of the server up to the cut.
func (c *cellCutter) forward(client io.Writer, server io.Reader) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := server.Read(buffer)
		for part := range bytes.SplitAfterSeq(buffer[:n], []byte(cellEnd)) {
			isLast := bytes.HasSuffix(part, []byte(cellEnd)) && c.remaining.Add(-1) == 0
			if isLast {
				c.hasCut.Store(true)
			}
			client.Write(part) // If the client has left, the next read fails.
			if isLast {
				return
			}
		}
		if err != nil {
			return
		}
	}
}
