# Part of `cluster.sh`: a kubelet takes the machine for its own, so it gets a view in which it can change nothing of the real one.
mount --make-rprivate /
for folder in /run /var/lib /var/log /dev/shm; do mount -t tmpfs -o mode=755 none "$folder"; done
hostname lab

# Control groups can only be read. So containers have no limits.
umount -R /sys/fs/cgroup
mount -t sysfs -o ro none /sys
mount -t cgroup2 none /sys/fs/cgroup
mount -o remount,bind,ro /sys/fs/cgroup

# So can the settings of the kernel, except those of this network. The kubelet finds the values on which it insists.
for folder in /proc/sys/*; do
    [ "$folder" = /proc/sys/net ] || mount -o bind,ro "$folder" "$folder"
done
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    value=$(mktemp -p /run)
    echo "${setting#*=}" >"$value"
    [ ! -e "/proc/sys/${setting%=*}" ] || mount --bind "$value" "/proc/sys/${setting%=*}"
done
# The mounts above have no peers outside.
mount --make-rshared /

ip link set lo up
ip link add pods type bridge
ip address add "$address/24" dev pods
ip link set pods up
