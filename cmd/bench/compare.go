package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// entries is the number of keys that clients look up or change.
const entries = 100_000

// A requester is a client with a connection of its own. request looks one entry up or changes it, and checks the reply.
type requester interface {
	request(entry int) error
	Close() error
}

// A server is one of the programs that are compared. connect makes a client. The first client has the number 0.
type server struct {
	name    string
	connect func(number int) (requester, error)
}

// compare prints for each number of clients what the servers do, and the ratio of the first server to each other one.
func (b *bench) compare(clientCounts []int, servers []server) error {
	head := []any{"clients", servers[0].name}
	for _, s := range servers[1:] {
		head = append(head, s.name, "ratio")
	}
	b.row(head...)
	for _, clients := range clientCounts {
		rates := make([][]float64, len(servers))
		p99s := make([][]time.Duration, len(servers))
		for range b.rounds {
			for i, s := range servers {
				rate, p99, err := b.measure(s, clients)
				if err != nil {
					return fmt.Errorf("%s, %d clients: %w", s.name, clients, err)
				}
				rates[i], p99s[i] = append(rates[i], rate), append(p99s[i], p99)
			}
		}
		cells := []any{clients}
		for i := range servers {
			cells = append(cells, fmt.Sprintf("%.0f/s, p99 %v", median(rates[i]), round3(median(p99s[i]))))
			if i > 0 {
				cells = append(cells, ratio(rates[0], rates[i]))
			}
		}
		b.row(cells...)
	}
	return nil
}

// measure lets clients send requests for b.time. It returns how many a second were answered, and the time within which 99 of
// 100 were.
func (b *bench) measure(s server, clients int) (rate float64, p99 time.Duration, err error) {
	connected := make([]requester, clients)
	for i := range connected {
		if connected[i], err = s.connect(i); err != nil {
			return 0, 0, err
		}
		defer connected[i].Close()
	}
	begin := time.Now().Add(300 * time.Millisecond) // until then all clients are at work
	end := begin.Add(b.time)
	took := make([][]time.Duration, clients)
	failures := make(chan error, clients)
	var tasks sync.WaitGroup
	for i, c := range connected {
		tasks.Go(func() {
			// One slow request can span a whole short round, so the first client continues until there is a sample.
			for sent := time.Now(); sent.Before(end) || i == 0 && len(took[0]) == 0; {
				if err := c.request(rand.IntN(entries)); err != nil {
					failures <- err
					return
				}
				answered := time.Now()
				if sent.After(begin) {
					took[i] = append(took[i], answered.Sub(sent))
				}
				sent = answered
			}
		})
	}
	tasks.Wait()
	select {
	case err := <-failures:
		return 0, 0, err
	default:
	}
	all := slices.Concat(took...)
	slices.Sort(all)
	return float64(len(all)) / b.time.Seconds(), all[len(all)*99/100], nil
}

func median[T cmp.Ordered](values []T) T {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

// spread returns the median with the lowest and the highest value.
func spread(values []time.Duration) string {
	return fmt.Sprintf("%v (%v to %v)", round3(median(values)), round3(slices.Min(values)), round3(slices.Max(values)))
}

// ratio compares figures of the same rounds. It returns the median with the lowest and the highest ratio.
func ratio[T float64 | time.Duration](ours, theirs []T) string {
	ratios := make([]float64, len(ours))
	for i := range ours {
		ratios[i] = float64(ours[i]) / float64(theirs[i])
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

// round3 rounds to three digits.
func round3(d time.Duration) time.Duration {
	unit := time.Duration(1)
	for d >= 1000*unit {
		unit *= 10
	}
	return d.Round(unit)
}
