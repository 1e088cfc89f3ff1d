package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// BenchmarkGrowth shows what a site notices as it grows, with round trips of 20 ms between all relays. For each step it logs the
// time, and what the step costs for each relay. If that cost stays the same, the work grows as the number of relays.
// "make growth" runs it.
func BenchmarkGrowth(b *testing.B) {
	for _, relays := range []int{25, 50, 100} {
		b.Run(fmt.Sprint(relays), func(b *testing.B) { grow(b, relays) })
	}
}

func grow(b *testing.B, relays int) {
	f, ctx := newFleet(b, relays), b.Context()
	// Real relays do not take the processor from the voters or from the network. Here the first five vote, and come first.
	b.Setenv("GOMAXPROCS", "1")
	for _, host := range f.hosts[5:] {
		f.must(host.Do(func() error { return syscall.Setpriority(syscall.PRIO_PROCESS, 0, 19) })) // for the host's thread
	}
	f.network.change(func(int, int) bool { return true }, func(r *rule) { r.delay = 10 * time.Millisecond })
	for _, host := range f.hosts { // each packet passes through this process
		f.must(host.Do(exec.Command("ip", "link", "set", "tun0", "mtu", "9000").Run))
	}
	var nodes []*node
	status := func() api.Status {
		s, err := nodes[relays-1].admin(time.Minute).Status(ctx)
		f.must(err)
		return s
	}
	var names []string
	costs := map[string]cost{}
	step := func(name string, do func()) {
		began, processor, sent := time.Now(), processorTime(nodes), sentBytes(nodes)
		do()
		names = append(names, name)
		costs[name] = cost{time.Since(began).Seconds(), (processorTime(nodes) - processor).Seconds(), sentBytes(nodes) - sent}
		f.await("all are alive", nodes, whole(relays))
	}
	step("forming", func() {
		for range relays {
			nodes = append(nodes, f.add())
		}
		f.await("all are ready", nodes)
	})
	step("the next 40 s", func() { time.Sleep(40 * time.Second) })
	step(idleStep, func() { time.Sleep(10 * time.Second) })
	admin := nodes[4].admin(time.Minute)
	applied := func(s api.Status) bool { return s.AppliedIndex >= admin.Index() }
	step("import of 100,000 lines", func() {
		_, err := admin.Import(ctx, "t", tables.ImportOptions{}, func(yield func(key, value []byte) bool) {
			for i := 0; i < 100_000 && yield(fmt.Appendf(nil, "user%06d@example.com", i), fmt.Appendf(nil, "box%d@example.org", i)); i++ {
			}
		})
		f.must(err)
		f.await("all have the table", nodes, applied)
	})
	name := status().Leader
	leader := nodes[slices.IndexFunc(nodes, func(n *node) bool { return n.name == name })]
	others := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == leader })
	admin = others[relays-2].admin(time.Minute)
	step("killed leader, a write on all", func() {
		f.must(leader.kill())
		f.must(admin.Put(ctx, "t", []byte("k"), []byte("1"), false))
		f.await("all have the write", others, applied)
		f.must(leader.start())
	})
	step("half killed and started", func() {
		for i := 0; i < relays; i += 2 {
			f.must(nodes[i].kill())
		}
		for _, n := range nodes {
			f.must(n.start())
		}
		f.await("all are ready", nodes)
		f.must(admin.Put(ctx, "t", []byte("k"), []byte("2"), false))
		f.await("all have the write", nodes, applied)
	})
	for _, name := range names {
		c := costs[name]
		if name != idleStep {
			c = c.beyond(costs[idleStep])
		}
		b.Logf("%-29s %5.1f s; a relay: %4.0f ms of processor, %5.0f kB", name, c.seconds, 1e3*c.processor/float64(relays),
			c.bytes/1e3/float64(relays))
	}
}

const idleStep = "10 s without work"

// A cost is how long a step took, and what all relays have used: seconds of processor time, and bytes in the network.
type cost struct{ seconds, processor, bytes float64 }

// beyond returns c without what idle relays use in the same time.
func (c cost) beyond(idle cost) cost {
	share := c.seconds / idle.seconds
	return cost{c.seconds, c.processor - share*idle.processor, c.bytes - share*idle.bytes}
}

// sentBytes returns what the hosts of the nodes have sent.
func sentBytes(nodes []*node) (sum float64) {
	for _, n := range nodes {
		devices, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", n.running().Cmd.Process.Pid))
		_, counters, _ := strings.Cut(string(devices), "tun0:")
		sent, _ := strconv.ParseFloat(strings.Fields(counters)[8], 64)
		sum += sent
	}
	return sum
}

// processorTime returns what the running agents have used, and all ended children of this process.
func processorTime(nodes []*node) time.Duration {
	var ended syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_CHILDREN, &ended)
	sum := time.Duration(ended.Utime.Nano() + ended.Stime.Nano())
	for _, n := range nodes {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.running().Cmd.Process.Pid))
		for _, field := range strings.Fields(string(stat))[13:15] { // utime and stime, see proc(5)
			ticks, _ := strconv.Atoi(field)
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum
}
