package notify

import "os/exec"

func killGroupOnCancel(*exec.Cmd) {}
