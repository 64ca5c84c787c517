# lock.sh: kvorum exec --lab -- sh lock.sh
etcdctl lock jobs -- sh -ec '
  leader=$(curl -sf "$KVORUM_LAB/lab/leader")
  term=${leader##*\"term\":}
  kvorum lab kill "$(echo "$leader" | cut -d\" -f4)"
  curl -sf "$KVORUM_LAB/lab/leader?after=${term%%,*}"
  ! timeout 2 etcdctl lock jobs true 2>/dev/null # the lock is still held
'
