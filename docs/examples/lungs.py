"""Segments the lungs of a CT. Usage: python lungs.py OWN_HOST OWN_PORT NODE_HOST NODE_PORT"""

import sys
import time
from collections import defaultdict
from threading import Thread

import highdicom as hd
import numpy as np
from PIL import Image, ImageDraw
from pydicom import Dataset
from pydicom.sr.codedict import codes
from pynetdicom import AE, build_context, evt, sop_class

own_host, own_port, node_host, node_port = sys.argv[1:]
received = defaultdict(lambda: defaultdict(list))  # by association and series


def lungs(image: Dataset) -> np.ndarray:
    """The air that the body encloses."""
    air = image.pixel_array * float(image.RescaleSlope) + float(image.RescaleIntercept) < -400
    picture = Image.fromarray(np.pad(air, 1, constant_values=True).astype(np.uint8)).copy()
    ImageDraw.floodfill(picture, (0, 0), 0)
    return np.array(picture)[1:-1, 1:-1]


def answer(images: list[Dataset]) -> None:
    method = hd.AlgorithmIdentificationSequence("Lungs", codes.DCM.HistogramAnalysis, "1.0")
    segment = hd.seg.SegmentDescription(
        1, "Lungs", codes.SCT.Organ, codes.SCT.Lung, "AUTOMATIC", method,
        display_color=hd.color.CIELabColor.from_rgb(230, 80, 80),
    )
    result = hd.seg.Segmentation(
        images, np.stack([lungs(image) for image in images]), "BINARY", [segment],
        series_instance_uid=hd.UID(), series_number=900, sop_instance_uid=hd.UID(), instance_number=1,
        manufacturer="Example", manufacturer_model_name="Lungs", software_versions="1.0", device_serial_number="1",
        series_description="AI lungs", specific_character_set="ISO_IR 192",
    )
    contexts = [build_context(result.SOPClassUID, result.file_meta.TransferSyntaxUID)]
    for _ in range(600):  # the node may be restarting
        node = AE("LUNGS").associate(node_host, int(node_port), contexts, ae_title="TESSERA")
        if node.is_established and "Status" in node.send_c_store(result):
            return node.release()
        time.sleep(1)


def store(event: evt.Event) -> int:
    image = event.dataset
    image.file_meta = event.file_meta
    image.decode()
    received[event.assoc][image.SeriesInstanceUID].append(image)
    return 0


def released(event: evt.Event) -> None:
    for images in received.pop(event.assoc, {}).values():
        print(f"segmenting {len(images)} images", flush=True)
        Thread(target=answer, args=[images]).start()


handlers = [(evt.EVT_C_STORE, store), (evt.EVT_RELEASED, released)]
handlers.append((evt.EVT_ABORTED, lambda event: received.pop(event.assoc, None)))
contexts = [build_context(sop_class.CTImageStorage), build_context(sop_class.Verification)]
AE("LUNGS").start_server((own_host, int(own_port)), evt_handlers=handlers, contexts=contexts)
