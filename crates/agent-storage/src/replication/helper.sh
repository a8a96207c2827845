#!/bin/sh
# Called by the kernel's DRBD as: EVENT RESOURCE, or EVENT minor-NUMBER.
slots=/run/skep-drbd
case $2 in
  skep-* | minor-*)
    slot=$slots/${2#*-}
    if [ -L "$slot" ]; then
      # 7: the peer is fenced. With 0, a primary that has lost its peer stays frozen until the agent resumes it.
      [ "$1" = fence-peer ] && [ -e "$slot.alone" ] && exit 7
      exit 0
    fi
    ;;
esac
previous=$(cat $slots/previous-helper)
[ -x "$previous" ] || exit 0
exec "$previous" "$@"
