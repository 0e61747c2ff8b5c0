package samehost

import "os"

// StartProcess is os.StartProcess inside OwnChild.
func StartProcess(path string, args []string, attr *os.ProcAttr) (p *os.Process, err error) {
	OwnChild(func() int {
		if p, err = os.StartProcess(path, args, attr); err != nil {
			return 0
		}
		return p.Pid
	})
	return p, err
}
