package faultnet

import (
	"os/exec"
	"path/filepath"
)

// Wrap changes a command, before it is started, so that its process runs in the network of a node. The process keeps
// its id, its mounts and its parent-death signal, because the helper that enters the namespace becomes the program by
// exec.
//
// The helper is nsenter, not `ip netns exec`: the latter also gives the process mounts of its own, in which a disk that
// is unmounted here would stay mounted.
func (n *Network) Wrap(cmd *exec.Cmd, node int) error {
	if err := n.valid(false, node); err != nil {
		return err
	}
	if cmd.Err != nil {
		return cmd.Err
	}
	enter, err := exec.LookPath("nsenter")
	if err != nil {
		return err
	}
	args := []string{enter, "--net=" + filepath.Join(namespaceDir, n.Namespace(node)), "--", cmd.Path}
	if len(cmd.Args) > 0 {
		args = append(args, cmd.Args[1:]...)
	}
	cmd.Path, cmd.Args = enter, args
	return nil
}

// In calls f on a thread in the network of a node. Sockets that f opens and processes that it starts are in that
// network, but not the goroutines that it starts. f runs on the caller's thread, which is then the parent of these
// processes.
func (n *Network) In(node int, f func() error) error {
	if err := n.valid(false, node); err != nil {
		return err
	}
	return within(n.Namespace(node), f)
}
