package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"postraft/dict/base/wait"
)

// powerCut kills the agent and removes from its disk what was not fsynced.
func (l *load) powerCut(n *node, r *rand.Rand) error {
	if err := n.kill(); err != nil {
		return err
	}
	account, err := n.disk.powerCut(r)
	l.s.record.step("  power of %s is cut: %s", n.name, account)
	return err
}

func diskFaults() []fault {
	faults := []fault{
		{"power-cut", ofProcess, 8, func(r *rand.Rand) act {
			v, away, seed := drawVictim(r), randomDuration(r, 0, 3*time.Second), r.Uint64()
			return act{fmt.Sprintf("%s, away %v", v, away), func(ctx context.Context, l *load) error {
				r := rand.New(rand.NewPCG(seed, 0))
				return restartNodes(ctx, l, []*node{v.find(ctx, l.s)}, away, func(n *node) error { return l.powerCut(n, r) })
			}}
		}},
		{"power-cut-all", ofProcess, 8, func(r *rand.Rand) act {
			order, seed := randomNodes(r, nodeCount), r.Uint64()
			return act{"start as " + namesOf(order), func(ctx context.Context, l *load) error {
				r := rand.New(rand.NewPCG(seed, 0))
				nodes := l.pick(order)
				var errs []error
				for _, n := range nodes {
					errs = append(errs, n.freeze()) // all lose power at the same time, but kill takes a while
				}
				return errors.Join(append(errs, restartNodes(ctx, l, nodes, 0, func(n *node) error { return l.powerCut(n, r) }))...)
			}}
		}},
		loneStartFault(),
	}
	addDiskFault := func(name string, weight int, draw func(r *rand.Rand) (string, diskBehavior)) {
		faults = append(faults, fault{name, ofDisk, weight, func(r *rand.Rand) act {
			what, a := draw(r)
			v, d, cut, seed := drawVictim(r), randomDuration(r, time.Second, 10*time.Second), r.IntN(4) == 0, r.Uint64()
			if cut {
				what += ", then the power goes"
			}
			return act{fmt.Sprintf("%s at %s for %v", what, v, d), func(ctx context.Context, l *load) error {
				n := v.find(ctx, l.s)
				n.disk.setBehavior(a)
				wait.Sleep(ctx, d)
				if cut {
					r := rand.New(rand.NewPCG(seed, 0))
					return restartNodes(ctx, l, []*node{n}, 0, func(n *node) error { return l.powerCut(n, r) })
				}
				n.disk.setBehavior(diskBehavior{})
				return nil
			}}
		}})
	}
	part := func(r *rand.Rand) (string, float64) {
		if r.IntN(2) == 0 {
			return "all", 0
		}
		f := 0.05 + 0.5*r.Float64()
		return fmt.Sprintf("%.0f %% of the", f*100), f
	}
	addDiskFault("write-error", 4, func(r *rand.Rand) (string, diskBehavior) {
		words, f := part(r)
		return words + " writes fail", diskBehavior{write: syscall.EIO, failing: f}
	})
	addDiskFault("sync-error", 4, func(r *rand.Rand) (string, diskBehavior) {
		words, f := part(r)
		return words + " fsyncs fail", diskBehavior{sync: syscall.EIO, failing: f}
	})
	addDiskFault("full", 3, func(r *rand.Rand) (string, diskBehavior) {
		if r.IntN(2) == 0 {
			return "no file can grow", diskBehavior{full: true}
		}
		return "no room for any write", diskBehavior{write: syscall.ENOSPC}
	})
	addDiskFault("slow-sync", 4, func(r *rand.Rand) (string, diskBehavior) {
		most := randomDuration(r, 100*time.Millisecond, 5*time.Second)
		return fmt.Sprintf("fsyncs take up to %v", most), diskBehavior{syncTime: most}
	})
	addDiskFault("forgetful-sync", 4, func(r *rand.Rand) (string, diskBehavior) {
		words, f := part(r)
		return words + " fsyncs fail, and later ones do not make up for them", diskBehavior{sync: syscall.EIO, failing: f, forget: true}
	})
	addDiskFault("hung-sync", 4, func(*rand.Rand) (string, diskBehavior) { return "fsyncs hang", diskBehavior{hang: true} })
	return faults
}
