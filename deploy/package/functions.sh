# shellcheck shell=sh
# Functions of the scripts that write packages and images.

# strip_binary BINARY COPY: profiles and backtraces need the names of functions, so only debug information is removed.
strip_binary() { strip --strip-debug -o "$2" "$1"; }

# copy_libraries BINARY ROOT: copies the shared libraries of a binary, and the dynamic linker.
copy_libraries() {
    readelf --program-headers "$1" | grep -q INTERP || return 0
    libraries=$(ldd "$1")
    if echo "$libraries" | grep 'not found' >&2; then
        echo "$1 needs libraries that this machine lacks" >&2
        return 1
    fi
    for library in $(echo "$libraries" | grep -o '/[^ ]*'); do
        case $library in
        /lib/* | /lib64/* | /usr/lib/* | /usr/lib64/*) install -D "$library" "$2$library" ;;
        # For example, the libgcc of a compiler in /opt. The dynamic linker finds that folder only by this machine's settings.
        *) install -D -t "$2/usr/lib" "$library" ;;
        esac
    done
}

# buildah_in FOLDER ARGUMENTS…: runs buildah with its storage in a folder, apart from the images of this machine.
buildah_in() {
    storage=$1
    shift
    BUILDAH_ISOLATION=chroot buildah --root="$storage/root" --runroot="$storage/run" --storage-driver=vfs "$@"
}
