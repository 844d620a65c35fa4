
// A viewer whose address names an algorithm's job also gets that job's results from the node. It says so for as long as
// it is open, and lays a segmentation over its images without asking.
function tesseraLabelAlgorithm() {
  const parameters = new URLSearchParams(window.location.search);
  if (!parameters.has('algorithmJob')) return;
  Object.assign(Reflect.get(window, 'config'), { disableConfirmationPrompts: true, showStudyList: false });
  const [label, name] = [document.createElement('div'), parameters.get('algorithm') ?? ''];
  label.id = 'tessera-algorithm';
  label.setAttribute('role', 'note');
  const [chinese, english] = name
    ? [`算法 ${name} 的结果，仅供参考，不作为诊断依据`, `Result of the algorithm ${name}. It is not a doctor's diagnosis.`]
    : ['来源待确认，可能由算法生成', "Origin to be confirmed. This may be an algorithm's result."];
  label.textContent = document.documentElement.lang === 'zh' ? chinese : english;
  label.style.cssText = `position: fixed; bottom: 40px; left: 50%; transform: translateX(-50%); z-index: 9998; padding: 4px 12px;
    border-radius: 4px; background: #fff7e0; color: #874d00; font: 14px sans-serif; pointer-events: none`;
  document.documentElement.append(label);
}
tesseraLabelAlgorithm();
