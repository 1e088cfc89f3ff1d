package ownsockets

// Like proxymap(8), the agent lets Postfix open only approved tables. On the agent's own sockets, the first of these decides:
//
//  1. approve_all_raft in postraft.cf
//  2. proxy_read_maps or proxy_write_maps in postraft.cf
//  3. the parameter of the same name in main.cf

import (
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// Approval returns the tables that are approved for reading or writing on the agent's own sockets.
// instance has the lists in main.cf, and is zero if those are not known.
func (s Settings) Approval(write bool, instance postcmd.Instance) *proxy.Approval {
	if s.Reloadable.ApproveRaft {
		return proxy.ApproveAllRaft()
	}
	ownList, postfixList := s.Reloadable.ReadMaps, instance.ReadMaps
	if write {
		ownList, postfixList = s.Reloadable.WriteMaps, instance.WriteMaps
	}
	if ownList == "" && instance != (postcmd.Instance{}) {
		return proxy.ParseApproval(postfixList)
	}
	approval := proxy.ParseApproval(ownList)
	approval.File = "postraft.cf" // A denial names the file to correct.
	return approval
}

// OwnReadApproval returns the tables that postraft.cf approves on the proxymap sockets, or nil if it leaves that to main.cf.
func (s Settings) OwnReadApproval() *proxy.Approval {
	switch {
	case s.Reloadable.ApproveRaft:
		return proxy.ApproveAllRaft()
	case s.Reloadable.ReadMaps != "":
		return proxy.ParseApproval(s.Reloadable.ReadMaps)
	default:
		return nil
	}
}
