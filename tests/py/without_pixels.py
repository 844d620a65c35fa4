"""Import this before pydicom where no pixels are decoded and nothing is downloaded: it halves the start-up."""

import sys

for optional in ("numpy", "PIL", "requests"):
    sys.modules.setdefault(optional, None)
