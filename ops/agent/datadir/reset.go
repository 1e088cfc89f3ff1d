package datadir

// This file implements --reset. A reset node returns as a new member, which only a quorum of the others can admit. In a cluster
// of one or two voters the others are no quorum, so the operator must learn that before the data is discarded.

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/store"
	"postraft/ops/agent/config"
	"postraft/ops/api"
)

// A Terminal is where the operator confirms a reset.
type Terminal struct {
	Input  io.Reader // nil if there is no terminal
	Output io.Writer
}

// Reset marks the data directory to be discarded. If that costs the quorum, it asks on a terminal, and otherwise only warns.
func Reset(node cluster.Config, terminal Terminal, log *slog.Logger) error {
	voters, err := lastKnownVoters(node)
	if err != nil {
		return err
	}
	if risk := describeResetRisk(node.Name, voters); risk != "" {
		if terminal.Input == nil {
			log.Warn("this reset may leave the cluster without a quorum", "advice", risk)
		} else if err := confirmReset(risk, terminal); err != nil {
			return err
		}
	}
	if err := store.Dir(node.DataDir).Discard(api.ResetMarkPrefix + "--reset"); err != nil {
		return config.Errorf("%v", err)
	}
	return nil
}

// lastKnownVoters returns the names of the voters of a stopped node's cluster. It returns none if the node is not a member.
func lastKnownVoters(node cluster.Config) ([]string, error) {
	if store.Dir(node.DataDir).Has(store.LeftMark) {
		return nil, nil
	}
	recovery, err := cluster.OpenRecovery(node.DataDir, node.Name)
	switch {
	case err == nil:
		defer recovery.Close()
		return recovery.Voters, nil
	case errors.Is(err, cluster.ErrInUse):
		// The mark would discard the data at the next restart of that agent, when nobody expects it.
		return nil, config.Errorf("%v", err).Advise("nothing was changed; stop the agent first")
	case errors.Is(err, cluster.ErrNoState), errors.Is(err, clustererr.ErrRefused):
		return nil, nil
	default:
		// Damage is the usual reason for a reset. In a cluster as small as those at risk, every member normally votes.
		return append(cluster.KnownMembers(node.DataDir, node.Name), node.Name), nil
	}
}

// describeResetRisk says what the reset of a node does to the quorum, and how to avoid that. It returns "" if the quorum survives.
func describeResetRisk(name string, voters []string) string {
	self := slices.Index(voters, name)
	switch {
	case self < 0 || len(voters) > 2:
		return ""
	case len(voters) == 1:
		return fmt.Sprintf("%s is the only voter of its cluster, so the reset ends that cluster. Unless the node is to join "+
			"another cluster, it stays without tables. To keep them, start the agent and run: postraft snapshot save FILE", name)
	default:
		return fmt.Sprintf("%s is one of two voters, so after the reset %s has no quorum, accepts no writes, and cannot admit it "+
			"again. If %[1]s can still run, avoid that: start it, run \"postraft leave --yes\" on it, and then reset it. Otherwise run on "+
			"%[2]s, before or after the reset, unless it has a leader without %[1]s: "+
			"systemctl stop postraft && postraft recover --yes && systemctl start postraft", name, voters[1-self])
	}
}

func confirmReset(risk string, terminal Terminal) error {
	fmt.Fprintf(terminal.Output, "%s\nReset this node now? Type yes: ", risk)
	answer, _ := bufio.NewReader(terminal.Input).ReadString('\n') // The end of the input is no consent.
	if strings.TrimSpace(answer) != "yes" {
		return api.Errorf(api.Refused, "not confirmed; nothing was changed")
	}
	return nil
}
